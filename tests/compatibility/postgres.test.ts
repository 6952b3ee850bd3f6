import { describeOlderSchemas } from "./older_schemas.ts";
import { releases } from "./releases.ts";
import { describeStoredData } from "./stored_data.ts";

for (const release of releases) describeStoredData(release, "postgres");
describeOlderSchemas("postgres");

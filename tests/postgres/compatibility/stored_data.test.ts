import { describeOlderSchemas } from "../../suite/compatibility/older_schemas.ts";
import { releases } from "../../suite/compatibility/releases.ts";
import { describeStoredData } from "../../suite/compatibility/stored_data.ts";

for (const release of releases) describeStoredData(release, "postgres");
describeOlderSchemas("postgres");

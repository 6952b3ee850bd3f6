import { isSince, releases } from "./releases.ts";
import { describeStoredData } from "./stored_data.ts";

for (const release of releases) if (isSince(release, "0.3.0")) describeStoredData(release, "mysql");

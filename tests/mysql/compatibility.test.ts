import { isSince, releases } from "../suite/compatibility/releases.ts";
import { describeStoredData } from "../suite/compatibility/stored_data.ts";

for (const release of releases) if (isSince(release, "0.3.0")) describeStoredData(release, "mysql");

import { describe } from "node:test";
import { outageSuite } from "../../suite/storage/postgres_outage.ts";

for (const driver of ["postgres.js 3", "pg"] as const) {
  describe(`losing the database, ${driver}`, () => outageSuite(driver));
}

import assert from "node:assert/strict";
import { it } from "node:test";
import { Pool } from "pg";
import postgres, { type Sql } from "postgres";
import { describeGrowth } from "../../suite/storage/postgres_growth.ts";
import { succeeded } from "../../suite/storage/samples.ts";
import { postgresUrls } from "../../support/databases.ts";
import { GivenSchema } from "./given.ts";

describeGrowth("postgres.js 4", postgres);
describeGrowth("pg", (connectionString, options) => new Pool({ connectionString, ...options }));

for (const { version, url } of postgresUrls()) {
  it(`acknowledgements cache their plan only while the table is large, Postgres ${version}`, async () => {
    await using given = await GivenSchema.migrated(url, "postgres.js 4", 1);
    const acknowledgeAndCountPlans = async (fired: number) => {
      await given.fire(fired);
      for (const { fence } of await given.claim(10)) {
        await (await given.storage.acknowledge(fence, { timeoutMs: 60_000, success: succeeded }))!.finish(succeeded);
      }
      const plans = await (given.client as Sql)`
        select 1 from pg_prepared_statements where statement like ${"%delivery.lapses = 0%"} and generic_plans > 0`;
      return plans.length;
    };
    assert.equal(await acknowledgeAndCountPlans(10), 1);
    // Another test's open transaction would make VACUUM FULL keep the deleted rows, and the table large.
    await given.query(`truncate ${given.table("deliveries")}`);
    await given.query(`vacuum full analyze ${given.table("deliveries")}`);
    assert.equal(await acknowledgeAndCountPlans(10), 1);
    assert.equal(await acknowledgeAndCountPlans(3_000), 2);
  });
}

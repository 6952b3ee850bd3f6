import assert from "node:assert/strict";
import { it } from "node:test";
import { STATEMENTS_WORTH_A_CHECK } from "../../../src/storage/postgres/drivers/pg_prepared.ts";
import { onePgConnection, PgShop, preparedRuns } from "../../suite/storage/pg_shop.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";
import { startPgbouncer } from "../../support/pgbouncer.ts";

const { url } = postgresUrls().at(-1)!;

for (const mode of ["transaction", "session"]) {
  it(`a shared pg pool prepares nothing behind PgBouncer in ${mode} mode`, async () => {
    await using stack = new AsyncDisposableStack();
    const place = stack.use(await freshSchema(url));
    // With one session on the server, the last query sees whatever was prepared.
    const pooler = stack.use(await startPgbouncer(url, "options", { pool_mode: mode, default_pool_size: 1 }));
    const pool = onePgConnection(stack, pooler.url);
    const shop = stack.use(await PgShop.open(pool, place));
    await shop.trade(STATEMENTS_WORTH_A_CHECK / 2);
    assert.deepEqual(await preparedRuns(pool), {});
  });
}

it("a shared pg pool with prepare: true fires and acknowledges prepared behind PgBouncer in session mode", async () => {
  await using stack = new AsyncDisposableStack();
  const place = stack.use(await freshSchema(url));
  const pooler = stack.use(await startPgbouncer(url, "options", { pool_mode: "session" }));
  const pool = onePgConnection(stack, pooler.url);
  const shop = stack.use(await PgShop.open(pool, place, { prepare: true }));
  await shop.trade(2);
  const runs = await preparedRuns(pool);
  assert.deepEqual([runs.append_one, runs.succeed_ahead], [6, 6]);
});

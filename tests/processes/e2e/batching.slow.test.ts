import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { fireAll } from "../../../mod.ts";
import { openStorage } from "../../../src/cli/open_storage.ts";
import { freshDatabase, temporaryFile } from "../../support/databases.ts";
import { startRelayProcess } from "../../support/processes.ts";
import { waitFor } from "../../support/wait_for.ts";
import { execute } from "./app.ts";
import { Item, outbox as bind } from "./batching_app.ts";
import { exitOf, kinds } from "./deployment.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { monitorQueries } from "../../../src/operations/monitor/queries.ts";

const ITEMS = 2000;

for (const kind of kinds) {
  describe(`batches on ${kind}`, () => {
    it("each effect occurs once despite killed and frozen relays and failing items", async () => {
      await using stack = new AsyncDisposableStack();
      const { url } = stack.use(kind === "Postgres" ? await freshDatabase() : temporaryFile());
      const { storage } = await openStorage(url);
      const outbox = stack.use(bind(storage));
      await storage.migrate();
      const query = (sql: string) => outbox.transaction((tx) => execute(tx.client, sql));
      await query("create table items (n integer not null)");
      const items = Array.from({ length: ITEMS }, (_, n) => Item({ n }));
      await outbox.transaction((tx) => fireAll(tx, items));
      const relay = async (runtime: "deno" | "bun", hangsAt = "") =>
        stack.use(
          await startRelayProcess({
            runtime,
            args: [
              new URL("./batching_app.ts", import.meta.url).pathname,
              "--batch-size",
              "50",
              "--concurrency",
              "2",
            ],
            env: { DATABASE_URL: url, HANGS_AT: hangsAt },
          }),
        );
      // Start them in turn, so each still finds a batch to hang in.
      const killed = await relay("deno", "4");
      await killed.line("hangs");
      killed.kill("SIGKILL");
      // On SQLite a frozen transaction would hold the write lock and block every other relay.
      const frozen = await relay("bun", kind === "Postgres" ? "4" : "");
      if (kind === "Postgres") {
        await frozen.line("hangs");
        frozen.kill("SIGSTOP");
      }
      const last = await relay("deno");
      const settled = async () => (await backendOf(storage).queries(monitorQueries).health()).owed === 0;
      await waitFor(settled, { what: "nothing to be owed", everyMs: 100 });
      frozen.kill("SIGCONT");
      for (const one of [frozen, last]) one.kill("SIGTERM");
      for (const one of [frozen, last]) assert.deepEqual(await exitOf(one), { code: 0, signal: null });
      const counted = await query("select n from items order by n");
      assert.deepEqual(counted.map(({ n }) => Number(n)), items.map((_, n) => n));
      const rows = await backendOf(storage).findDeliveries({ receiverKey: "tally" });
      assert.ok(rows.length === ITEMS && rows.every(({ status }) => status === "succeeded"));
      assert.ok(rows.some(({ lapses }) => lapses > 0), "some claims have lapsed");
    });
  });
}

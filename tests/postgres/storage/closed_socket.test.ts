import assert from "node:assert/strict";
import { it } from "node:test";
import postgres, { type TransactionSql } from "postgres3";
import { adaptPostgresJs } from "../../../src/storage/postgres/drivers/postgresjs/adapter.ts";
import { postgresUrls } from "../../support/databases.ts";

for (const ending of ["returns", "throws"]) {
  for (const scope of ["transaction", "savepoint"]) {
    it(`sends nothing on a closed socket when a ${scope}'s work ${ending} right after the loss`, async () => {
      const sent: string[] = [];
      let closes = 0;
      const sql = postgres(postgresUrls()[0]!.url, {
        max: 1,
        debug: (_, text) => void sent.push(text),
        onclose: () => void closes++,
      });
      const terminate = "select pg_terminate_backend(pg_backend_pid())";
      const work = ({ handle }: { handle: TransactionSql }) =>
        handle.unsafe(terminate).catch(() => {
          if (ending === "throws") throw new Error("undo");
        });
      const lost = adaptPostgresJs<TransactionSql>(sql).transaction((tx) =>
        scope === "savepoint" ? tx.savepoint(work) : work(tx)
      );
      await assert.rejects(lost, { code: "CONNECTION_CLOSED" });
      await sql.end({ timeout: 0.05 });
      assert.equal(sent.at(-1), terminate);
      assert.equal(closes, 1, "the application's own hook still runs");
    });
  }
}

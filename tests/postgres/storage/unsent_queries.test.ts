import assert from "node:assert/strict";
import { describe, it } from "node:test";
import postgres from "postgres3";
import { joinPostgresJs } from "../../../src/storage/postgres/drivers/postgresjs/transaction.ts";
import { postgresUrlsOfOtherDrivers } from "../../support/databases.ts";

const echo = { name: "echo", text: "select $1::text" };

for (const { version, url } of postgresUrlsOfOtherDrivers()) {
  describe(`queued statements of a joined postgres.js transaction on Postgres ${version}`, () => {
    const connect = (stack: AsyncDisposableStack) =>
      stack.adopt(postgres(url, { prepare: false, onnotice: () => {} }), (sql) => sql.end({ timeout: 1 }));

    it("reject instead of hanging after an inner COMMIT", async () => {
      await using stack = new AsyncDisposableStack();
      const running = connect(stack).begin(async (tx) => {
        await tx`commit`;
        const joined = joinPostgresJs(tx);
        await Promise.all(["a", "b", "c"].map((text) => joined.run(echo, [text], false)));
      });
      await assert.rejects(running, /transaction has ended/);
    });

    it("run when they only wait behind the caller's statements", async () => {
      await using stack = new AsyncDisposableStack();
      const results = await connect(stack).begin((tx) => {
        const joined = joinPostgresJs(tx);
        return Promise.all([
          joined.run(echo, ["a"], false),
          tx.unsafe(echo.text, ["b"]).values().execute(),
          joined.run(echo, ["c"], false),
        ]);
      });
      assert.deepEqual(results.map((rows) => rows[0]![0]), ["a", "b", "c"]);
    });
  });
}

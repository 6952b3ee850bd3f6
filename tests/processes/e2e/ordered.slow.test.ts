import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { fireAll } from "../../../mod.ts";
import { openStorage } from "../../../src/cli/open_storage.ts";
import { freshDatabase, temporaryFile } from "../../support/databases.ts";
import { type StartedProcess, startRelayProcess } from "../../support/processes.ts";
import { waitFor } from "../../support/wait_for.ts";
import { execute } from "./app.ts";
import { outbox as bind, Step } from "./ordered_app.ts";
import { exitOf, kinds } from "./deployment.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { monitorQueries } from "../../../src/operations/monitor/queries.ts";

const KEYS = 100;
/** Steps per key and transaction. */
const ROUND = 10;

const began = ({ stdout }: StartedProcess) => stdout.filter((line) => line.startsWith("began")).length;

for (const kind of kinds) {
  describe(`ordered receivers on ${kind}`, () => {
    it("keep key order and apply each effect once despite failures and a killed relay", async () => {
      await using stack = new AsyncDisposableStack();
      const { url } = stack.use(kind === "Postgres" ? await freshDatabase() : temporaryFile());
      const { storage } = await openStorage(url);
      const outbox = stack.use(bind(storage));
      await storage.migrate();
      const query = (sql: string) => outbox.transaction((tx) => execute(tx.client, sql));
      const id = kind === "Postgres" ? "id bigserial" : "id integer primary key autoincrement";
      await query(`create table steps (${id}, walker text not null, n integer not null)`);
      let stepsPerKey = 0;
      const fireRound = async () => {
        // The keys are interleaved.
        const steps = Array.from(
          { length: ROUND * KEYS },
          (_, i) => Step({ key: `k${i % KEYS}`, n: stepsPerKey + Math.floor(i / KEYS) }),
        );
        await outbox.transaction((tx) => fireAll(tx, steps));
        stepsPerKey += ROUND;
      };
      const relay = async (runtime: "deno" | "bun", workerId: string) =>
        stack.use(
          await startRelayProcess({
            runtime,
            args: [
              new URL("./ordered_app.ts", import.meta.url).pathname,
              "--batch-size",
              "20",
              "--worker-id",
              workerId,
            ],
            env: {
              DATABASE_URL: kind === "Postgres" ? `${url}?application_name=${workerId}` : url,
              JOURNEY_TAKES_MS: "1",
            },
          }),
        );
      const [killed, ...others] = [
        await relay("deno", "killed"),
        await relay("bun", "second"),
        await relay("deno", "third"),
      ];
      await fireRound();
      await fireRound();
      const allWork = async () => {
        if (began(killed!) > 200 && others.every((one) => began(one) > 0)) return true;
        // One relay can take all the work.
        if ((await backendOf(storage).queries(monitorQueries).health()).owed === 0) await fireRound();
        return false;
      };
      await waitFor(allWork, { what: "each relay to have its part", everyMs: 50 });
      killed!.kill("SIGKILL");
      await killed!.exited;
      if (kind === "Postgres") {
        // The server may still run a claim that the relay sent just before it died.
        const sessions =
          "select from pg_stat_activity where datname = current_database() and application_name = 'killed'";
        await waitFor(async () => (await query(sessions)).length === 0, { what: "the killed relay's sessions to end" });
      }
      const [table, past] = kind === "Postgres"
        ? ["owed.deliveries", "now() - interval '1 hour'"]
        : ["owed_deliveries", 1];
      // Only once: a takeover keeps the old holder's name until its second step, and another update would cancel it.
      await query(
        `update ${table} set leased_until = ${past} where leased_until is not null and claimed_by like 'killed%'`,
      );
      const done = async () => {
        const [row] = await query("select count(*) as done from steps");
        return Number(row!.done) === KEYS * stepsPerKey;
      };
      await waitFor(done, { what: "every step to be taken", everyMs: 200 });
      await waitFor(async () => (await backendOf(storage).queries(monitorQueries).health()).owed === 0, {
        what: "nothing to be owed",
      });
      for (const one of others) one.kill("SIGTERM");
      for (const one of others) assert.deepEqual(await exitOf(one), { code: 0, signal: null });
      const steps = await query("select walker, n from steps order by id");
      const expected = Array.from({ length: stepsPerKey }, (_, n) => n);
      for (let key = 0; key < KEYS; key++) {
        const taken = steps.filter(({ walker }) => walker === `k${key}`).map(({ n }) => Number(n));
        assert.deepEqual(taken, expected, `the steps of k${key}`);
      }
      const rows = await backendOf(storage).findDeliveries({ receiverKey: "walk" });
      assert.equal(rows.length, KEYS * stepsPerKey);
      assert.ok(rows.every(({ status }) => status === "succeeded"));
      assert.ok(rows.some(({ attempts }) => attempts > 1), "some attempts have failed");
    });
  });
}

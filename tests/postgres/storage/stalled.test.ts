import assert from "node:assert/strict";
import { describe, it } from "node:test";
import postgres, { type TransactionSql } from "postgres";
import { createOutbox, type Duration, event, receiver } from "../../../mod.ts";
import { coreOf } from "../../../src/core.ts";
import { endStalled } from "../../../src/maintenance/stalled_sessions.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { aDelivery, anEvent } from "../../suite/storage/samples.ts";
import { postgresUrls } from "../../support/databases.ts";
import { tcpProxy } from "../../support/tcp_proxy.ts";
import { waitFor } from "../../support/wait_for.ts";
import { GivenSchema } from "./given.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

/** Two clients: one whose responses can be dropped, and a healthy one. */
async function givenTwo(url: string, stack: AsyncDisposableStack) {
  const given = stack.use(await GivenSchema.migrated(url, "postgres.js 4"));
  const proxy = stack.use(await tcpProxy(given.place.url));
  const sql = stack.adopt(postgres(proxy.url, { max: 2, onnotice: () => {} }), (sql) => sql.end({ timeout: 0 }));
  const frozen = postgresStorage(sql, { schema: given.place.schema });
  /** Stalls after Describe, leaving the server waiting for parameters. Returns the session's process id. */
  const stall = async (tx: TransactionSql) => {
    const [session] = await tx`select pg_backend_pid() as pid`;
    const pid: number = session!.pid;
    proxy.mute();
    tx`select ${"stalled"}::text`.catch(() => {});
    const waits =
      `select from pg_stat_activity where pid = ${pid} and state = 'active' and wait_event = 'ClientRead' and ` +
      // Statements that have just started are ignored.
      "query_start < clock_timestamp() - interval '1 second'";
    await waitFor(async () => (await given.query(waits)).length > 0, { what: "the server to wait for the rest" });
    return pid;
  };
  return { given, sql, frozen, stall };
}

for (const { version, url } of postgresUrls()) {
  describe(`a process that stops in the middle of a statement, Postgres ${version}`, () => {
    it("has its session terminated so the delivery can be reclaimed", async () => {
      await using stack = new AsyncDisposableStack();
      const { given, frozen, stall } = await givenTwo(url, stack);
      await given.fire();
      const [held] = await given.claim(1, 1);
      const acknowledgement = await backendOf(frozen).acknowledge(held!.fence, { timeoutMs: 60_000 });
      await stall(acknowledgement!.tx.client as TransactionSql);
      assert.deepEqual(await given.claim(), []);
      assert.equal(await given.storage.endStalled({ "stock.reserve": 60_000, "stock.other": 1 }), 0, "it may go on");

      assert.equal(
        await waitFor(() => given.storage.endStalled({ "stock.reserve": 1 }), { what: "the session to be ended" }),
        1,
      );
      const again = await waitFor(async () => (await given.claim())[0], { what: "the row to be free" });
      assert.equal(again.lapses, 1);
    });

    it("gets its receiver's full timeout, or unlimited time without one", async () => {
      await using stack = new AsyncDisposableStack();
      const { given, frozen, stall } = await givenTwo(url, stack);
      await given.fire();
      const [held] = await given.claim(1, 1);
      const acknowledgement = await backendOf(frozen).acknowledge(held!.fence, { timeoutMs: 60_000 });
      const pid = await stall(acknowledgement!.tx.client as TransactionSql);
      const Fired = event("stock.short");
      const coreWith = (timeout: Duration | null) => {
        const receivers = [receiver(Fired, "stock.reserve", () => {}, { timeout, lease: { seconds: 1 } })];
        return coreOf(createOutbox({ storage: given.storage, receivers }), "look");
      };
      const sessions = () => given.query(`select from pg_stat_activity where pid = ${pid}`);
      await endStalled(coreWith(null));
      assert.equal((await sessions()).length, 1);
      const core = coreWith({ milliseconds: 100 });
      await waitFor(async () => (await endStalled(core), (await sessions()).length === 0), { what: "its end" });
    });

    it("does not block a message indefinitely", async () => {
      await using stack = new AsyncDisposableStack();
      const { given, sql, stall } = await givenTwo(url, stack);
      const receive = `insert into ${
        given.table("inbox")
      } (consumer, message_id, received_at, available_at, max_attempts)
        values ('stock', 'a', now(), now(), 1)`;
      sql.begin(async (tx) => {
        await tx.unsafe(receive);
        await stall(tx);
        await new Promise(() => {});
      }).catch(() => {});
      await waitFor(() => given.storage.inbox.endStalled(1), { what: "the session to be ended" });
      await given.query(receive);
    });

    it("is left alone if its transaction blocks no delivery", async () => {
      await using stack = new AsyncDisposableStack();
      const { given, frozen, stall } = await givenTwo(url, stack);
      await given.fire();
      await given.claim(1, 1);
      const fired = Promise.withResolvers<void>();
      backendOf(frozen).transaction(async (tx) => {
        const event = anEvent();
        await backendOf(frozen).append(tx, [event], [aDelivery(event)]);
        await stall(tx.client as TransactionSql);
        fired.resolve();
        await new Promise(() => {});
      }).catch(() => {});
      await fired.promise;
      assert.equal(await given.storage.endStalled({ "stock.reserve": 1 }), 0);
    });
  });
}

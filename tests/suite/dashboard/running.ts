import assert from "node:assert/strict";
import { describe, it } from "node:test";
import mysql from "mysql2/promise";
import pg from "pg";
import {
  createOutbox,
  deliverPending,
  fire,
  listDeliveries,
  type Outbox,
  outboxHealth,
  pause,
  receiver,
  showEvent,
} from "../../../mod.ts";
import { openStorage } from "../../../src/cli/open_storage.ts";
import { coreOf } from "../../../src/core.ts";
import { ineligibleDeliveries } from "../../../src/operations/shared/skipped.ts";
import { summarizeReceivers } from "../../../src/operations/summaries/receivers.ts";
import { ManualClock, testOutbox } from "../../../src/testing/mod.ts";
import { relay } from "../../support/cli/command.ts";
import { freshDatabase, temporaryFile } from "../../support/databases.ts";
import { freshMysqlDatabase } from "../../support/mysql.ts";
import { waitFor } from "../../support/wait_for.ts";
import type { Backend } from "./backends.ts";
import { clientOf, Placed } from "./fixture.ts";
import { patientHealthApp } from "../../support/health_app.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { monitorQueries } from "../../../src/operations/monitor/queries.ts";
import { heartbeatQueries } from "../../../src/storage/sql/queries/heartbeats.ts";

/** A migrated database, and the URL of a role that may only read it. SQLite has no roles. */
async function openDatabase(backend: Backend, cleanup: AsyncDisposableStack): Promise<[url: string, reader: string]> {
  const { url } = cleanup.use(
    backend === "postgres" ? await freshDatabase() : backend === "mysql" ? await freshMysqlDatabase() : temporaryFile(),
  );
  const { storage } = await openStorage(url);
  await storage.migrate();
  await storage.close();
  if (backend === "libsql") return [url, url];
  const reader = new URL(url);
  reader.username = `reader_${crypto.randomUUID().slice(0, 8)}`;
  reader.password = "secret";
  const admin = backend === "mysql" ? await mysql.createConnection(url) : new pg.Client(url);
  await admin.connect();
  const run = (text: string) => (admin as pg.Client).query(text);
  cleanup.defer(async () => {
    await run(`drop user ${reader.username}`);
    await admin.end();
  });
  if (backend === "postgres") await run(`create user ${reader.username} password 'secret' in role pg_read_all_data`);
  else {
    await run(`create user ${reader.username} identified by 'secret'`);
    await run(`grant select on ${reader.pathname.slice(1)}.* to ${reader.username}`);
  }
  return [url, reader.href];
}

/** How many deliveries each view shows as running, and how many as lapsed or waiting. */
async function views(outbox: Outbox, eventId: string): Promise<Record<string, unknown>> {
  const { storage, clock } = coreOf(outbox, "observe");
  const health = await outboxHealth(outbox);
  const metrics = await (await patientHealthApp(outbox).fetch(new Request("http://localhost/metrics"))).text();
  const gauge = (name: string) =>
    Number(new RegExp(`owed_deliveries_${name}{receiver="report"} (\\d+)`).exec(metrics)![1]);
  const listed = async (status: "claimed" | "pending") =>
    (await listDeliveries(outbox, { statuses: [status] })).deliveries.length;
  const split = (rows: readonly { status: string }[]) =>
    ["claimed", "pending"].map((status) => rows.filter((row) => row.status === status).length);
  const withRest = (running = 0) => [running, 1 - running];
  const page = await clientOf(outbox, { authorize: () => ({ actor: "ops" }) }).read("receiver&key=report");
  return {
    health: [health.claimed, health.lapsed],
    metrics: [gauge("claimed"), gauge("lapsed")],
    show: split((await showEvent(outbox, eventId))!.deliveries),
    list: split((await listDeliveries(outbox)).deliveries),
    filters: [await listed("claimed"), await listed("pending")],
    backlog: withRest((await storage.queries(monitorQueries).claimed(["report"], clock.now())).get("report")),
    skipped: withRest((await ineligibleDeliveries(outbox, "retry", { eventIds: [eventId] })).running),
    target: withRest((await pause(outbox, { receiver: "report", target: "a" }, { dryRun: true })).claimed),
    summary: withRest((await summarizeReceivers(coreOf(outbox, "observe"), Number(clock.now()! / 1000n)))[0]!.running),
    queue: withRest(Number(/Next in line .* Claimed/.test(page))),
  };
}

async function assertViews(outbox: Outbox, eventId: string, expected: [running: number, lapsed: number]) {
  for (const [view, actual] of Object.entries(await views(outbox, eventId))) assert.deepEqual(actual, expected, view);
}

export function runningDeliveryTests(backend: Backend): void {
  describe(`a delivery whose lease has expired, on ${backend}`, () => {
    // An ordered delivery locks its row; another writes its success first. SQLite locks the file for both.
    for (const ordered of backend === "libsql" ? [false] : [false, true]) {
      it(`is shown to a reader as running only while its transaction is open (ordered: ${ordered})`, async () => {
        await using cleanup = new AsyncDisposableStack();
        const [url, readerUrl] = await openDatabase(backend, cleanup);
        const [opened, finish] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
        const receivers = [
          receiver(Placed, "report", async (_, ctx) => {
            await ctx.transaction();
            opened.resolve();
            await finish.promise;
          }, { ordered, targets: () => ["a"], lease: { minutes: 5 } }),
        ];
        const worker = cleanup.use(createOutbox({ storage: (await openStorage(url)).storage, receivers }));
        const clock = new ManualClock();
        clock.advance({ milliseconds: Date.now() + 3_600_000 - Number(clock.now() / 1000n) });
        const reader = cleanup.use(testOutbox({ storage: (await openStorage(readerUrl)).storage, receivers, clock }));
        const place = async () => (await worker.transaction((tx) => fire(tx, Placed({ id: "1" }))))!;

        const first = await place();
        const delivering = deliverPending(worker);
        try {
          await opened.promise;
          await assertViews(reader, first, [1, 0]);
        } finally {
          finish.resolve();
        }
        assert.deepEqual(await delivering, { succeeded: 1 });

        // A worker that crashes inside its transaction leaves a trace in the row.
        const second = await place();
        const request = { worker: "crashed", receivers: [{ key: "report", leaseMs: 1000 }], limit: 1 };
        const [claimed] = await backendOf(worker.storage).claim(request);
        await (await backendOf(worker.storage).acknowledge(claimed!.fence, { timeoutMs: 60_000 }))!.abandon();
        await assertViews(reader, second, [0, 1]);
      });
    }

    if (backend === "libsql") return;
    it("is shown as running if a savepoint of an open transaction has acknowledged it", async () => {
      await using cleanup = new AsyncDisposableStack();
      const [url] = await openDatabase(backend, cleanup);
      const clock = new ManualClock();
      clock.advance({ milliseconds: Date.now() + 3_600_000 - Number(clock.now() / 1000n) });
      const reader = cleanup.use(testOutbox({ storage: (await openStorage(url)).storage, receivers: [], clock }));
      const seen: number[] = [];
      const report = receiver(Placed, "report", (_, ctx) =>
        worker.transaction(async (tx) => {
          await tx.savepoint((inner) => ctx.acknowledge(inner));
          // Postgres's snapshot lists no savepoint that is older than the last commit.
          await backendOf(reader.storage).queries(heartbeatQueries).write("other", "{}", 60_000, undefined);
          const { claimed, lapsed } = await backendOf(reader.storage).queries(monitorQueries).health(clock.now());
          seen.push(claimed, lapsed);
        }));
      const { storage } = await openStorage(url);
      const worker: Outbox = cleanup.use(createOutbox({ storage, receivers: [report] }));
      await worker.transaction((tx) => fire(tx, Placed({ id: "1" })));
      assert.deepEqual(await deliverPending(worker), { succeeded: 1 });
      assert.deepEqual(seen, [1, 0]);
    });
  });

  if (backend === "libsql") {
    it("owed status sees that another process holds a SQLite file", async () => {
      await using file = temporaryFile();
      const { storage } = await openStorage(file.url);
      await storage.migrate();
      await using outbox = createOutbox({ storage, receivers: [receiver(Placed, "report", () => {})] });
      await outbox.transaction((tx) => fire(tx, Placed({ id: "1" })));
      await backendOf(storage).claim({ worker: "slow", receivers: [{ key: "report", leaseMs: 1 }], limit: 1 });
      await waitFor(async () => (await outboxHealth(outbox)).lapsed === 1, { what: "the lease to expire" });
      const { stdout } = await outbox.transaction(() => relay(["status"], { env: { DATABASE_URL: file.url } }));
      assert.deepEqual([JSON.parse(stdout).claimed, JSON.parse(stdout).lapsed], [1, 0]);
    });
  }
}

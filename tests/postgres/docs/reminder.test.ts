/** Runs the scheduling guide's code for moving a reminder. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import postgres from "postgres3";
import { createOutbox, type CreateOutboxOptions, deliverPending } from "../../../mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { later } from "../../suite/outbox/given.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";
import { writeExample } from "../../support/doc_module.ts";
import { waitFor } from "../../support/wait_for.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

/** An application with one task, whose reminder is due. */
async function start(cleanup: AsyncDisposableStack, options: Pick<CreateOutboxOptions, "aroundDelivery"> = {}) {
  const example = cleanup.use(writeExample("docs/guides/scheduling.md", "Move a reminder"));
  const { remind, setReminder } = await import(example.path);
  const { schema, url } = cleanup.use(await freshSchema(postgresUrls().at(-1)!.url));
  const sql = cleanup.adopt(postgres(url, { connection: { search_path: schema }, onnotice() {} }), (sql) => sql.end());
  await sql`create table tasks (id integer primary key, revision integer not null default 0)`;
  await sql`create table notifications (task_id integer not null)`;
  await sql`insert into tasks (id) values (1)`;
  const outbox = cleanup.use(
    createOutbox({ storage: postgresStorage(sql, { schema }), receivers: [remind], ...options }),
  );
  await outbox.storage.migrate();
  const move = (at: Date) => outbox.transaction((tx) => setReminder(tx, 1, at));
  const dueAt = later({ minutes: -1 });
  await move(dueAt);
  return {
    outbox,
    dueAt,
    move,
    /** Moves the reminder, and commits only once `other` waits for that transaction. */
    async moveDuring(at: Date, other: () => Promise<unknown>): Promise<void> {
      const moved = Promise.withResolvers<void>();
      await Promise.all([
        moved.promise.then(other),
        outbox.transaction(async (tx) => {
          await setReminder(tx, 1, at);
          const [session] = await tx.client`select pg_backend_pid() as pid`;
          moved.resolve();
          const waiting = () =>
            sql`select pid from pg_stat_activity where ${session!.pid} = any(pg_blocking_pids(pid))`;
          await waitFor(async () => (await waiting()).length > 0, { what: "the other transaction to wait" });
        }),
      ]);
    },
    statuses: async () => (await backendOf(outbox.storage).findDeliveries({})).map(({ status }) => status),
    sent: async () => (await sql`select task_id from notifications`).length,
  };
}

/** The same, with the reminder claimed by a pass. Its handler starts only when `finish` is called. */
async function startClaimed(cleanup: AsyncDisposableStack) {
  const [claimed, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const app = await start(cleanup, {
    async aroundDelivery(_, next) {
      claimed.resolve();
      await released.promise;
      await next();
    },
  });
  const pass = deliverPending(app.outbox);
  const finish = async (): Promise<void> => {
    released.resolve();
    await pass;
  };
  cleanup.defer(finish);
  await claimed.promise;
  return { ...app, finish };
}

describe("the guide's recipe for moving a reminder", () => {
  it("keeps only the last of two concurrent moves", async () => {
    await using cleanup = new AsyncDisposableStack();
    const { outbox, move, moveDuring, statuses, sent } = await start(cleanup);
    await moveDuring(later({ hours: 5 }), () => move(later({ hours: 2 })));
    assert.deepEqual(await statuses(), ["cancelled", "cancelled", "pending"]);
    assert.deepEqual(await deliverPending(outbox, { now: later({ hours: 1 }) }), {});
    assert.deepEqual(await deliverPending(outbox, { now: later({ hours: 3 }) }), { succeeded: 1 });
    assert.equal(await sent(), 1);
  });

  it("sends one reminder if a claimed one is moved away and back", async () => {
    await using cleanup = new AsyncDisposableStack();
    const { outbox, dueAt, move, finish, statuses, sent } = await startClaimed(cleanup);
    await move(later({ hours: 1 }));
    assert.deepEqual(await statuses(), ["claimed", "pending"]);
    await move(dueAt);
    await finish();
    await deliverPending(outbox);
    assert.deepEqual([await statuses(), await sent()], [["cancelled", "cancelled", "succeeded"], 1]);
  });

  it("does not send a claimed reminder that starts before the move commits", async () => {
    await using cleanup = new AsyncDisposableStack();
    const { moveDuring, finish, statuses, sent } = await startClaimed(cleanup);
    await moveDuring(later({ hours: 1 }), finish);
    assert.deepEqual([await statuses(), await sent()], [["cancelled", "pending"], 0]);
  });
});

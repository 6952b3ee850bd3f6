import postgres, { type TransactionSql } from "postgres";
import {
  createOutbox,
  type DeliveryContext,
  event,
  fire,
  fireAll,
  type Outbox,
  type Receiver,
  receiver,
  runRelay,
  type Settings,
} from "../../../mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import type { Job } from "../../harness/job.ts";
import { effectOf, type Peer, type Received, type Shape, targetOf } from "../peer.ts";

/** Overrides of owed's defaults. */
export interface OwedVariant {
  readonly settings?: Settings;
  /** Events per receiver call, handled in one transaction. */
  readonly batch?: number;
}

type Context = Pick<DeliveryContext<TransactionSql>, "transaction">;

/** Runs owed with no features disabled. Settled rows are kept unless `settings` overrides that. */
export function owed({ settings = {}, batch }: OwedVariant = {}): Peer {
  const unsettled = "select count(*) from owed.deliveries where completed_at is null";
  const succeeded = "select count(*) from owed.every_delivery where status = 'succeeded' and attempts = 1";
  return {
    unsettled,
    ...settings.keepSettled === false ? {} : { succeeded },

    // Ids are ascending version 7 UUIDs, like those of fired events.
    seed: (rows) =>
      `with jobs as (
        select *, (lpad(to_hex((extract(epoch from now()) * 1000)::bigint), 12, '0') || '70008000' ||
          lpad(to_hex(i), 12, '0'))::uuid as id from (${rows}) r
      ), events as (
        insert into owed.events (id, recorded_at, occurred_at, version, name, payload)
        select id, now(), now(), 1, 'bench.job1_fired', payload from jobs
      )
      insert into owed.deliveries (event_id, available_at, owed_since, max_attempts, receiver_key, target, target_digest)
      select id, due, due, 5, 'bench.receiver1', target, sha256(convert_to(target, 'UTF8')) from jobs`,

    async install(url) {
      const storage = storageAt(url);
      await storage.migrate();
      await storage.close();
    },

    openWriter(url, shape, max) {
      const events = eventsOf(shape);
      const eventOf = (job: Job) => events[job.to ?? 0]!(job);
      const receivers = receiversOf(events, shape, () => undefined);
      const sql = postgres(url, { max, onnotice: () => {} });
      const outbox = createOutbox({ storage: postgresStorage(sql), receivers, settings });
      return Promise.resolve({
        fill: (jobs) => outbox.transaction((tx) => fireAll(tx, jobs.map(eventOf))),
        fire: (job) =>
          outbox.transaction(async (tx) => {
            await tx.client`insert into biz values (${job.id}, ${job.note})`;
            await fire(tx, eventOf(job));
          }),
        async [Symbol.asyncDispose]() {
          await outbox.close();
          await sql.end();
        },
      });
    },

    openWorker(url, shape, received) {
      const { concurrency } = shape;
      const outbox: Outbox = createOutbox({
        storage: storageAt(url),
        receivers: receiversOf(eventsOf(shape), batch ? { ...shape, batch } : shape, received),
        settings: { ...shape.settings, ...settings },
      });
      return Promise.resolve(async () => void await runRelay(outbox, concurrency ? { concurrency } : {}));
    },
  };
}

const storageAt = (url: string) => postgresStorage((options) => postgres(url, { ...options, onnotice: () => {} }));

/** One event type per receiver in a routed run, otherwise one for all. */
function eventsOf({ receivers, routed, ordered }: Shape) {
  return Array.from(
    { length: routed ? receivers : 1 },
    (_, i) => event<Job>(`bench.job${i + 1}_fired`, ordered ? { key: () => "one" } : {}),
  );
}

function receiversOf(
  events: ReturnType<typeof eventsOf>,
  shape: Shape,
  received: Received,
): Receiver<TransactionSql>[] {
  const { batch, writes, ordered = false } = shape;
  async function write(jobs: readonly Job[], ctx: Context): Promise<void> {
    const { client } = await ctx.transaction();
    await client.unsafe(...effectOf(jobs, shape), { prepare: true });
  }
  async function handleOne(job: Job, ctx: Context): Promise<void> {
    const call = received(job);
    if (call) await call;
    if (writes) await write([job], ctx);
  }
  async function handleMany(jobs: readonly Job[], ctx: Context): Promise<void> {
    await Promise.all(jobs.flatMap((job) => received(job) ?? []));
    if (writes) await write(jobs, ctx);
  }
  return Array.from({ length: shape.receivers }, (_, i) => {
    const type = events[i % events.length]!;
    const key = `bench.receiver${i + 1}`;
    return batch
      ? receiver(type, key, handleMany, { batch: { max: batch } })
      : receiver(type, key, handleOne, { ordered, ...shape.targets && { targets: (job: Job) => [targetOf(job)] } });
  });
}

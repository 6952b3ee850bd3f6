import type { Pool, PoolClient } from "pg";
import type Postgres from "postgres";
import type * as Owed from "../../../mod.ts";
import type * as OwedOrm from "../../../src/adapters/mod.ts";
import type * as OwedPostgres from "../../../src/storage/postgres/mod.ts";
import type { Job } from "../../harness/job.ts";
import { effectOf, keyOf, load, type Peer, type Received, type Shape, targetOf } from "../peer.ts";
import type { Orm } from "./drizzle.ts";

/** Overrides of owed's defaults. */
export interface OwedVariant {
  readonly settings?: Owed.Settings;
  /** Events per receiver call, handled in one transaction. */
  readonly batch?: number;
  readonly driver?: keyof typeof drivers;
  /** Whether the relay's storage shares an application's pool, as with most ORMs, instead of opening its own. */
  readonly sharesPool?: true;
  /** The folder from which owed is loaded; this repository by default. */
  readonly checkout?: URL;
}

interface Driver {
  connect(url: string, options: object): OwedPostgres.PostgresClient<unknown> & { end(): Promise<void> };
  /** Runs a statement on a transaction's client, as an application would with this driver. */
  write(client: unknown, text: string, values: (string | number)[]): Promise<unknown>;
  /** Sets up the application's ORM, if it has one, on the result of `connect`. */
  ormOn?(client: unknown): Orm;
}

type Context = Pick<Owed.DeliveryContext, "transaction">;

/** As many connections as a storage opens by itself, apart from the one for LISTEN. */
const SHARED_POOL_SIZE = 20;

const drivers = {
  postgres4: async (): Promise<Driver> => postgresJs((await import("postgres")).default),
  // The two versions agree in the calls that are made here.
  postgres3: async (): Promise<Driver> => postgresJs((await import("postgres3")).default as unknown as typeof Postgres),
  pg: nodePostgres,
  async drizzle(checkout: URL): Promise<Driver> {
    const { drizzleOn, writeWithDrizzle } = await import("./drizzle.ts");
    const adapters = await load<typeof OwedOrm>(`${checkout}src/adapters/mod.ts`);
    return { ...await nodePostgres(), write: writeWithDrizzle, ormOn: (pool) => drizzleOn(pool as Pool, adapters) };
  },
};

async function nodePostgres(): Promise<Driver> {
  const { default: pg } = await import("pg");
  return {
    connect: (connectionString, options) => new pg.Pool({ connectionString, ...options }),
    write: (client, text, values) => (client as PoolClient).query(text, values),
  };
}

function postgresJs(postgres: typeof Postgres): Driver {
  return {
    connect: (url, options) => postgres(url, { ...options, onnotice: () => {} }),
    write: (client, text, values) => (client as Postgres.TransactionSql).unsafe(text, values, { prepare: true }),
  };
}

function keyOption(shape: Shape): { key?: (job: Job) => string } {
  if (shape.unorderedKeys) return { key: ({ id }) => `key${id}` };
  return shape.keys ? { key: (job) => keyOf(job, shape) } : {};
}

function targetsOption({ targets, targetsPerJob }: Shape): { targets?: (job: Job) => string[] } {
  if (targetsPerJob) return { targets: () => Array.from({ length: targetsPerJob }, (_, i) => `customer${i}`) };
  return targets ? { targets: (job) => [targetOf(job)] } : {};
}

/** Runs owed with no features disabled. Settled rows are kept unless `settings` overrides that. */
export async function owed(variant: OwedVariant): Promise<Peer> {
  const { settings = {}, driver = "postgres4", checkout = new URL("../../../", import.meta.url) } = variant;
  const { createOutbox, event, fire, fireAll, joinTransaction, receiver, runRelay } = await load<typeof Owed>(
    `${checkout}mod.ts`,
  );
  const { postgresStorage } = await load<typeof OwedPostgres>(`${checkout}src/storage/postgres/mod.ts`);
  const { connect, write, ormOn } = await drivers[driver](checkout);
  const storageAt = (url: string) => postgresStorage((options) => connect(url, options));

  /** Opens an application's pool, and a storage that shares it. */
  function share(url: string, max: number) {
    const client = connect(url, { max });
    const orm = ormOn?.(client);
    const storage = postgresStorage(client);
    return { client, orm, storage: orm?.wrap(storage) ?? storage };
  }

  /** One event type per receiver in a routed run, otherwise one for all. */
  const eventsOf = (shape: Shape) =>
    Array.from(
      { length: shape.routed ? shape.receivers : 1 },
      (_, i) => event<Job>(`bench.job${i + 1}_fired`, keyOption(shape)),
    );

  function receiversOf(events: ReturnType<typeof eventsOf>, shape: Shape, received: Received): Owed.Receiver[] {
    const batch = variant.batch ?? shape.batch;
    async function writeEffect(jobs: readonly Job[], ctx: Context): Promise<void> {
      await write((await ctx.transaction()).client, ...effectOf(jobs, shape));
    }
    async function handleOne(job: Job, ctx: Context): Promise<void> {
      const call = received(job);
      if (call) await call;
      if (shape.writes) await writeEffect([job], ctx);
    }
    async function handleMany(jobs: readonly Job[], ctx: Context): Promise<void> {
      await Promise.all(jobs.flatMap((job) => received(job) ?? []));
      if (shape.writes) await writeEffect(jobs, ctx);
    }
    const options = { ordered: !!shape.keys, ...targetsOption(shape) };
    return Array.from({ length: shape.receivers }, (_, i) => {
      const type = events[i % events.length]!;
      const key = `bench.receiver${i + 1}`;
      return batch
        ? receiver(type, key, handleMany, { batch: { max: batch } })
        : receiver(type, key, handleOne, options);
    });
  }

  const succeeded = "select count(*) from owed.every_delivery where status = 'succeeded' and attempts = 1";
  return {
    unsettled: "select count(*) from owed.deliveries where completed_at is null",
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
      const { client, orm, storage } = share(url, max);
      const outbox = createOutbox({ storage, receivers, settings });
      const transaction = (work: (tx: Owed.Tx) => Promise<void>): Promise<void> =>
        orm ? orm.transaction((trx) => work(joinTransaction(outbox, trx))) : outbox.transaction(work);
      return Promise.resolve({
        fill: (jobs) => outbox.transaction((tx) => fireAll(tx, jobs.map(eventOf))),
        fire: (job) =>
          transaction(async (tx) => {
            await write(tx.client, "insert into biz values ($1, $2)", [job.id, job.note]);
            await fire(tx, eventOf(job));
          }),
        async [Symbol.asyncDispose]() {
          await outbox.close();
          await client.end();
        },
      });
    },

    openWorker(url, shape, received) {
      const { concurrency } = shape;
      const outbox = createOutbox({
        storage: variant.sharesPool ? share(url, SHARED_POOL_SIZE).storage : storageAt(url),
        receivers: receiversOf(eventsOf(shape), shape, received),
        settings: { ...shape.settings, ...settings },
      });
      return Promise.resolve(async () => void await runRelay(outbox, concurrency ? { concurrency } : {}));
    },
  };
}

import { createClient } from "@libsql/client";
import postgres, { type Sql } from "postgres";
import {
  createOutbox,
  type DeliveryContext,
  event,
  fireAll,
  type Outbox,
  type Receiver,
  receiver,
  runRelay,
  type Settings,
  type Storage,
} from "../../mod.ts";
import { libsqlStorage, queuedClient } from "../../src/storage/sqlite/mod.ts";
import { postgresStorage } from "../../src/storage/postgres/mod.ts";
import { check, type Figures } from "../harness/benchmark.ts";
import { type Job, jobOf, keyOf } from "../harness/job.ts";
import { openTables } from "../harness/tables.ts";

export const Fired = event<Job>("bench.fired");

// deno-lint-ignore no-explicit-any -- a bench serves whichever driver the URL names
type AnyClient = any;

/** Keyed events for ordered receivers, by number of keys. Keys are assigned round-robin. */
const keyedBy = new Map<number, ReturnType<typeof keyedEvent>>();
function keyedEvent(keys: number) {
  return event<Job>("bench.fired", { key: ({ id }) => keyOf(id, keys) });
}
/** The event with this many keys, or without a key. */
export function firedWith(keys: number | undefined): typeof Fired {
  if (keys === undefined) return Fired;
  if (!keyedBy.has(keys)) keyedBy.set(keys, keyedEvent(keys));
  return keyedBy.get(keys)! as typeof Fired;
}

/** A benchmark receiver's handler. */
export type Handler = (job: Job, ctx: DeliveryContext<AnyClient>) => Promise<void>;

const isPostgres = (url: string) => url.startsWith("postgres:");

/** Opens a storage that owns its connections (like a relay) or uses the caller's client (like a web process). */
export function storageAt(url: string, client?: Sql): Storage<AnyClient> {
  if (!isPostgres(url)) return libsqlStorage(() => queuedClient(createClient({ url })));
  return client ? postgresStorage(client) : postgresStorage((options) => postgres(url, { ...options, onnotice() {} }));
}

/** Creates an outbox with one event and the given number of receivers. */
export function outboxAt(
  url: string,
  handler: Handler,
  receivers = 1,
  settings: Settings = {},
  client?: Sql,
  keys?: number,
): Outbox {
  const options = keys === undefined ? {} : { ordered: true };
  const list = Array.from(
    { length: receivers },
    (_, i) => receiver(firedWith(keys), `bench.receiver${i + 1}`, handler, options),
  );
  return createOutbox({ storage: storageAt(url, client), receivers: list as Receiver<AnyClient>[], settings });
}

/** Creates a backlog of n events. */
export async function seedOwed(url: string, n: number, keys?: number): Promise<void> {
  await using outbox = outboxAt(url, idle, 1, { wake: "poll" }, undefined, keys);
  await seed(outbox, n, firedWith(keys));
}

/** Fires n events on the given outbox, whose database must be empty. */
export async function seed(outbox: Outbox, n: number, Event = Fired): Promise<void> {
  await outbox.storage.migrate();
  for (let i = 0; i < n; i += 1000) {
    const events = Array.from({ length: Math.min(1000, n - i) }, (_, j) => Event(jobOf(i + j)));
    await outbox.transaction((tx) => fireAll(tx, events));
  }
}

/** Runs a relay for n deliveries, timed from the first handler call to the last settlement. */
export async function drainOwed(
  url: string,
  n: number,
  batchSize: number,
  work: Handler = idle,
  keys?: number,
): Promise<Figures> {
  let startedAt = 0;
  let done = 0;
  const stop = new AbortController();
  await using outbox = outboxAt(
    url,
    async (job, ctx) => {
      startedAt ||= performance.now();
      await work(job, ctx);
      if (++done === n) stop.abort();
    },
    1,
    {},
    undefined,
    keys,
  );
  const signal = AbortSignal.any([stop.signal, AbortSignal.timeout(300_000)]);
  const counts = await runRelay(outbox, { signal, batchSize });
  const seconds = (performance.now() - startedAt) / 1000;
  check(counts.succeeded === n && done === n, `owed counts ${JSON.stringify(counts)} of ${n}, ${done} ran`);
  await checkOwed(url, n);
  return { "per second": n / seconds };
}

/** Verifies that there are n deliveries and that each succeeded on its first attempt. */
export async function checkOwed(url: string, n: number): Promise<void> {
  const table = isPostgres(url) ? "owed.every_delivery" : "owed_deliveries";
  await using tables = openTables(url);
  const [all, ids, right] = await tables.numbers(
    `select count(*), count(distinct id), sum(case when status = 'succeeded' and attempts = 1 then 1 else 0 end)
     from ${table}`,
  );
  check(all === n && ids === n && right === n, `${all} deliveries, ${ids} ids, ${right} succeeded once, of ${n}`);
}

/** Writes one row on libSQL, in the transaction that carries the acknowledgement. */
export async function writeEffect({ id, note }: Job, ctx: DeliveryContext<AnyClient>): Promise<void> {
  const { client } = await ctx.transaction();
  await client.execute({ sql: "insert into effect values (?, ?)", args: [id, note] });
}

export async function idle(): Promise<void> {}

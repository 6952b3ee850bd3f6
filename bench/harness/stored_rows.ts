/** An application with 60 receivers, whose tables are filled by set-based SQL. */
import { event, type Receiver, receiver } from "../../mod.ts";
import { targetDigest } from "../../src/storage/contract/keys.ts";
import type { Database } from "./databases.ts";
import { backendOf } from "../../src/storage/contract/backend.ts";
import { successQueries } from "../../src/storage/sql/queries/successes.ts";

export const Placed = event("placed");

/** Each event has a delivery to one of the targets of `hooks`, and to three of the other receivers. */
export const DELIVERIES_PER_EVENT = 4;
const TARGETS = Array.from({ length: 500 }, (_, n) => `customer-${n}`);
const OTHER_RECEIVERS = 59;

export const RECEIVERS: Receiver[] = [
  receiver(Placed, "hooks", () => {}, { targets: () => TARGETS }),
  ...Array.from({ length: OTHER_RECEIVERS }, (_, n) => receiver(Placed, `receiver-${n}`, () => {})),
];

/** Events numbered from 1. Both texts are SQL, in which `n` is the event's number. */
export interface StoredRows {
  readonly events: number;
  /** The status of the event's deliveries. Failed and dead ones have an error that ends in `n`. */
  readonly status: string;
  /** Default: `order-N`. */
  readonly key?: string;
}

/** Stores the rows, and returns a function from an event's number to its id. Events are 10 ms apart and end now. */
export async function storeRows(db: Database, rows: StoredRows): Promise<(n: number) => string> {
  const startMs = Date.now() - rows.events * 10 - 1000;
  for (const statement of [...insertsOf(db, rows, startMs), db.analyze]) await db.run(statement);
  // As a running relay would have done.
  await backendOf(db.storage).queries(successQueries).rememberSuccesses();
  return (n) => {
    const time = (startMs + n * 10).toString(16).padStart(12, "0");
    return `${time.slice(0, 8)}-${time.slice(8)}-7000-8000-000000000000`;
  };
}

function insertsOf({ name, prefix }: Database, rows: StoredRows, startMs: number): string[] {
  const { events, status, key = "concat('order-', n)" } = rows;
  const [isPostgres, isMysql] = [name === "postgres", name === "mysql"];
  const ms = `(${startMs} + n * 10)`;
  const timeOf = (ms: string): string => isPostgres ? `to_timestamp(${ms} / 1000.0)` : `${ms} * 1000`;
  const at = timeOf(ms);
  const id = {
    postgres: `(lpad(to_hex(${ms}), 12, '0') || '70008000000000000000')::uuid`,
    sqlite: `printf('%08x-%04x-7000-8000-000000000000', ${ms} / 65536, ${ms} % 65536)`,
    mysql: `concat(insert(lpad(lower(hex(${ms})), 12, '0'), 9, 0, '-'), '-7000-8000-000000000000')`,
  }[name];
  const digestOf = (hex: string): string =>
    ({ postgres: `'\\x${hex}'::bytea`, sqlite: `x'${hex}'`, mysql: `'${hex}'` })[name];
  const valuesOf = (list: readonly unknown[]): string =>
    `values ${list.map((row) => `${isMysql ? "row" : ""}(${row})`)}`;
  const divided = isMysql ? "div" : "/";
  const sources = `with recursive numbers (n) as (select 1 union all select n + 1 from numbers where n < ${events}),
    slots (slot) as (${valuesOf([...Array(DELIVERIES_PER_EVENT).keys()])}),
    targets (place, name, digest) as (${
    valuesOf(TARGETS.map((name, place) => `${place}, '${name}', ${digestOf(targetDigest(name))}`))
  })`;
  const columns =
    "id, event_id, receiver_key, target, target_digest, available_at, owed_since, attempts, max_attempts, lapses";
  const values = `n * ${DELIVERIES_PER_EVENT} + slot, ${id},
    case slot when 0 then 'hooks' else concat('receiver-', (n * 3 + slot) % ${OTHER_RECEIVERS}) end,
    case slot when 0 then name else '' end, case slot when 0 then digest else ${isPostgres ? "null" : digestOf("")} end,
    case ${status} when 'failed' then ${timeOf(`(${ms} + 7200000)`)} else ${at} end, ${at}, 1, 5, 0`;
  const from = `numbers join targets on place = n ${divided} 5 % ${TARGETS.length} cross join slots`;
  const insertEvents = `insert into ${prefix}events
      (id, name, version, ${isMysql ? "`key`" : "key"}, payload, occurred_at, recorded_at, correlation_id)
    ${sources}
    select ${id}, 'placed', 1, ${key}, '{"note":"${
    "x".repeat(200)
  }"}', ${at}, ${at}, concat('checkout-', n ${divided} 10)
    from numbers`;
  const insertDeliveries = `insert into ${prefix}deliveries (${columns}, status, completed_at, last_error)
    ${isPostgres ? "overriding system value" : ""} ${sources}
    select ${values}, ${status}, case when ${status} not in ('pending', 'failed') then ${at} end,
      case when ${status} in ('dead', 'failed') then concat('Error: timeout for order ', n) end
    from ${from}`;
  if (!isPostgres) return [insertEvents, `${insertDeliveries} order by 1`];
  return [
    insertEvents,
    `${insertDeliveries} where ${status} <> 'succeeded' order by 1`,
    `insert into owed.history (${columns}, succeeded_at) ${sources}
      select ${values}, ${at} from ${from} where ${status} = 'succeeded' order by 1`,
    `select setval(pg_get_serial_sequence('owed.deliveries', 'id'), ${(events + 1) * DELIVERIES_PER_EVENT})`,
  ];
}

/** Stores dead messages of one consumer, each with its row in the inbox. */
export async function storeDeadMessages({ name, prefix, run, analyze }: Database, count: number): Promise<void> {
  const now = name === "postgres" ? "now()" : `${Date.now()}000`;
  const numbers = `with recursive numbers (n) as (select 1 union all select n + 1 from numbers where n < ${count})`;
  const message = `'billing', concat('message-', n), 'orders', 5, ${now}`;
  const columns = "consumer, message_id, topic, attempts, received_at";
  await run(`insert into ${prefix}inbox (${columns}, status, max_attempts, available_at, completed_at)
    ${numbers} select ${message}, 'dead', 5, ${now}, ${now} from numbers`);
  await run(`insert into ${prefix}dead_messages (${columns}, reason, error, died_at, body, headers)
    ${numbers} select ${message}, 'exhausted', concat('Error: timeout for order ', n), ${now},
      ${name === "postgres" ? "'{}'" : "x'7b7d'"}, '{}' from numbers`);
  await run(analyze);
}

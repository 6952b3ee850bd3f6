/**
 * Times each dashboard page and search with 1,000,000 settled and 100,000 owed deliveries, and fails if one takes a
 * second. The dashboard caches no results. Run it with `bun bench/dashboard.ts [postgres|libsql]`.
 * @module
 */
import assert from "node:assert/strict";
import process from "node:process";
import { createClient } from "@libsql/client";
import postgres from "postgres4";
import { createOutbox, event, receiver, type Storage } from "../mod.ts";
import { createDashboard } from "../src/dashboard/mod.ts";
import { fingerprintOf } from "../src/operations/shared/fingerprint.ts";
import { postgresStorage } from "../src/storage/postgres/mod.ts";
import { targetDigest } from "../src/storage/contract/keys.ts";
import { libsqlStorage } from "../src/storage/sqlite/mod.ts";
import { temporaryFile } from "../tests/support/databases.ts";
import { startPostgres } from "../tests/support/postgres_server.ts";
import { median } from "./harness/statistics.ts";

/** In events. Each has a delivery to one of 500 targets of `hooks`, and to three of the 59 other receivers. */
const [SETTLED, OWED] = [250_000, 25_000];
const TARGETS = Array.from({ length: 500 }, (_, n) => `customer-${n}`);
const RECEIVERS = Array.from({ length: 59 }, (_, n) => `receiver-${n}`);
const ROUNDS = 5;
const LIMIT_MS = 1000;
/** Events are 10 ms apart and end now, so all fall into the last hour's charts. */
const START_MS = Date.now() - (SETTLED + OWED) * 10;
const Placed = event("placed");

function idOf(n: number): string {
  const time = (START_MS + n * 10).toString(16).padStart(12, "0");
  return `${time.slice(0, 8)}-${time.slice(8)}-7000-8000-000000000000`;
}

const PAGES: Record<string, string> = {
  "Overview": "overview",
  "Overview, last day": "overview&period=day",
  "Receiver": "receiver&key=receiver-7",
  "Receiver with targets": "receiver&key=hooks",
  "Failures": "failures",
  "Targets": "targets",
  "Workers": "workers",
  "Deliveries": "deliveries",
  "Deliveries by status": "deliveries&status=dead",
  "Deliveries by target": "deliveries&target=customer-5",
  "Deliveries by key, the oldest": "deliveries&key=order-1",
  "Deliveries by fingerprint": `deliveries&fingerprint=${fingerprintOf("Error: timeout for order 1")}`,
  "Deliveries by fingerprint, no match": "deliveries&fingerprint=00000000",
  "Deliveries by error, no match": "deliveries&error=absent",
  "Deliveries by target, no match": "deliveries&target=absent",
  "Deliveries by time, no match": "deliveries&until=2001-01-01",
  "Delivery": "delivery&id=80",
  "Settled event": `event&id=${idOf(20)}`,
  "Waiting event": `event&id=${idOf(SETTLED + 1)}`,
  "Causation tree": "flow&id=checkout-7",
  "Events": "events",
  "Events by name, no match": "events&name=absent",
  "Search for the oldest key": "search&q=order-1",
  "Search for a target": "search&q=customer-499",
  "Search, no match": "search&q=absent",
  "Preview of retry now": "retry&receiver=hooks",
  "Preview of erase": "erase&key=order-1",
};

/** Of the deliveries, 5% of the settled are dead and 20% of the owed have failed, each event's with its own error text. */
function seed(isPostgres: boolean): string[] {
  const prefix = isPostgres ? "owed." : "owed_";
  const ms = `(${START_MS} + n * 10)`;
  const timeOf = (ms: string): string => isPostgres ? `to_timestamp(${ms} / 1000.0)` : `${ms} * 1000`;
  const at = timeOf(ms);
  const id = isPostgres
    ? `(lpad(to_hex(${ms}), 12, '0') || '70008000000000000000')::uuid`
    : `printf('%08x-%04x-7000-8000-000000000000', ${ms} / 65536, ${ms} % 65536)`;
  const bytes = (hex: string): string => isPostgres ? `'\\x${hex}'::bytea` : `x'${hex}'`;
  const rows = `with recursive s (n) as (select 1 union all select n + 1 from s where n < ${SETTLED + OWED}),
    r (k) as (values (0), (1), (2), (3)),
    t (i, name, digest) as (values ${TARGETS.map((name, i) => `(${i}, '${name}', ${bytes(targetDigest(name))})`)})`;
  const status = `case when n > ${SETTLED} then case when n % 5 = 0 then 'failed' else 'pending' end
    when n % 20 = 0 then 'dead' else 'succeeded' end`;
  const columns =
    "id, event_id, receiver_key, target, target_digest, available_at, owed_since, attempts, max_attempts, lapses";
  const values = `n * 4 + k, ${id}, case k when 0 then 'hooks' else 'receiver-' || ((n * 3 + k) % 59) end,
    case k when 0 then name else '' end, case k when 0 then digest else ${isPostgres ? "null" : "x''"} end,
    case ${status} when 'failed' then ${timeOf(`(${ms} + 7200000)`)} else ${at} end, ${at}, 1, 5, 0`;
  const from = "s join t on i = n / 5 % 500 cross join r";
  const events =
    `${rows} insert into ${prefix}events (id, name, version, key, payload, occurred_at, recorded_at, correlation_id)
    select ${id}, 'placed', 1, 'order-' || n, '{"note":"${"x".repeat(200)}"}', ${at}, ${at}, 'checkout-' || (n / 10)
    from s`;
  const deliveries = `${rows} insert into ${prefix}deliveries (${columns}, status, completed_at, last_error)
    ${isPostgres ? "overriding system value" : ""}
    select ${values}, ${status}, case when n <= ${SETTLED} then ${at} end,
      case when ${status} in ('dead', 'failed') then 'Error: timeout for order ' || n end from ${from}`;
  if (!isPostgres) return [events, `${deliveries} order by 1`];
  const history = `${rows} insert into owed.history (${columns}, succeeded_at)
    select ${values}, ${at} from ${from} where ${status} = 'succeeded' order by 1`;
  return [events, `${deliveries} where ${status} <> 'succeeded' order by 1`, history, "vacuum analyze"];
}

async function openStorage(backend: string, cleanup: AsyncDisposableStack): Promise<Storage> {
  if (backend === "postgres") {
    const { url } = cleanup.use(await startPostgres(18));
    const sql = cleanup.adopt(postgres(url, { onnotice: () => {} }), (sql) => sql.end());
    const storage = postgresStorage(sql);
    await storage.migrate();
    for (const statement of seed(true)) await sql.unsafe(statement);
    // As a running relay would have done.
    await storage.operations.rememberSuccesses();
    return storage;
  }
  const client = cleanup.adopt(createClient({ url: cleanup.use(temporaryFile()).url }), (client) => client.close());
  const storage = libsqlStorage(client);
  await storage.migrate();
  await client.batch(seed(false));
  return storage;
}

async function measure(backend: string): Promise<void> {
  await using cleanup = new AsyncDisposableStack();
  const storage = await openStorage(backend, cleanup);
  assert.equal((await storage.health()).owed, OWED * 4);
  const receivers = [
    receiver(Placed, "hooks", () => {}, { targets: () => TARGETS }),
    ...RECEIVERS.map((key) => receiver(Placed, key, () => {})),
  ];
  const outbox = cleanup.use(createOutbox({ storage, receivers }));
  const dashboard = createDashboard(outbox, { authorize: () => ({ actor: "bench" }) });
  const load = async (query: string): Promise<void> => {
    const response = await dashboard(new Request(`http://localhost/${query}`));
    const location = response.headers.get("location");
    if (location) return await load(location);
    assert.equal(response.status, 200, await response.text());
  };
  for (const [name, query] of Object.entries(PAGES)) {
    const times: number[] = [];
    for (let round = 0; round < ROUNDS; round++) {
      const start = performance.now();
      await load(`?page=${query}`);
      times.push(performance.now() - start);
    }
    console.log(`| ${backend} | ${name} | ${median(times).toFixed(0)} | ${Math.max(...times).toFixed(0)} |`);
    if (median(times) >= LIMIT_MS) process.exitCode = 1;
  }
}

const backends = ["postgres", "libsql"].filter((name) => name === (process.argv[2] ?? name));
assert.ok(backends.length > 0, "Name postgres or libsql, or nothing for both");
console.log("| Database | Page | Median, ms | Slowest, ms |\n| - | - | -: | -: |");
for (const backend of backends) await measure(backend);

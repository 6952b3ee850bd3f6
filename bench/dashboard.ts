/**
 * Times each dashboard page and search, and each command, with 1,000,000 settled or dead deliveries and 100,000 owed
 * ones. The dashboard caches no results. Run it with
 * `bun bench/dashboard.ts [--dead] [--database postgres|sqlite|mysql] [PART OF A NAME]...`.
 * @module
 */
import process from "node:process";
import { parseArgs } from "node:util";
import { fingerprintOf } from "../src/operations/shared/fingerprint.ts";
import { startProcess } from "../tests/support/processes.ts";
import { check } from "./harness/benchmark.ts";
import { connect, databasesNamed, startDatabase } from "./harness/databases.ts";
import { shown } from "./harness/report.ts";
import { DELIVERIES_PER_EVENT, storeRows } from "./harness/stored_rows.ts";

/** In events. */
const [SETTLED, OWED] = [250_000, 25_000];
/** For a page, unless the deliveries are dead: several pages count all of those. */
const LIMIT_MS = 1000;
const FINGERPRINT = fingerprintOf("Error: timeout for order 1");

const { values, positionals } = parseArgs({
  options: { dead: { type: "boolean", default: false }, database: { type: "string" } },
  allowPositionals: true,
});
const deadEvery = values.dead ? 1 : 20;
const deadEvents = SETTLED / deadEvery;
const dead = deadEvents * DELIVERIES_PER_EVENT;
const lastDeadId = String((SETTLED + 1) * DELIVERIES_PER_EVENT - 1);

const pagesOf = (idOf: (n: number) => string): Record<string, string> => ({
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
  "Deliveries by fingerprint": `deliveries&fingerprint=${FINGERPRINT}`,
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
  "Preview of requeue": "requeue&receiver=hooks",
});

/** Each command with a text that its output must contain. Those that change rows come last. */
const COMMANDS: Record<string, string> = {
  "status": `"dead":${dead}`,
  "check": "deliveries are dead",
  "targets": `"total":500`,
  "failed": `"count":${OWED / 5 * DELIVERIES_PER_EVENT}`,
  "dead": `"count":${dead}`,
  "dead --target absent": `"count":0`,
  "dead --ids": lastDeadId,
  "deliveries --status dead": `"status":"dead"`,
  "deliveries --status dead --ids": lastDeadId,
  "show 80": `"key":"order-20"`,
  "requeue --dry-run": `"requeued":${dead}`,
  [`dismiss --fingerprint ${FINGERPRINT} --reason gone --dry-run`]: `"dismissed":${dead}`,
  "cancel --receiver hooks --reason gone --dry-run": `"cancelled":${deadEvents + OWED}`,
  "prune --older-than 1s --dry-run": `"events":${SETTLED}`,
  "prune --older-than 1s --limit 1 --yes": `"events":1,`,
  "replay --status dead --target customer-4 --yes": `"reopened":${SETTLED / (values.dead ? 500 : 2500)}`,
  "requeue --limit 1000 --yes": `"requeued":1000`,
  "dismiss --status dead --reason gone --limit 1000 --yes": `"dismissed":1000`,
  "--once --limit 100": `"succeeded":100`,
};

/** Runs a page or command in a new process, prints its row, and returns its time. */
async function measure(row: string, args: string[], expected: string): Promise<number> {
  if (positionals.length > 0 && !positionals.some((part) => row.includes(part))) return 0;
  await using child = startProcess(new URL("dashboard_child.ts", import.meta.url), { args });
  await child.exited;
  const output = child.stdout.slice(0, -1).join(" ").replaceAll('": ', '":');
  check(
    output.includes(expected),
    `${row} did not print ${expected}: ${output.slice(0, 500)} ${child.stderr.join("\n")}`,
  );
  const { ms, megabytes } = JSON.parse(child.stdout.at(-1)!);
  console.log(`| ${row} | ${shown(ms)} | ${shown(megabytes)} |`);
  return ms;
}

console.log("| Database | Page or command | Time, ms | Peak memory, MB |\n| - | - | -: | -: |");
for (const name of databasesNamed(values.database)) {
  await using server = await startDatabase(name);
  await using db = await connect(server.url);
  await db.storage.migrate();
  const idOf = await storeRows(db, {
    events: SETTLED + OWED,
    status: `case when n > ${SETTLED} then case when n % 5 = 0 then 'failed' else 'pending' end
      when n % ${deadEvery} = 0 then 'dead' else 'succeeded' end`,
  });
  for (const [page, query] of Object.entries(pagesOf(idOf))) {
    const ms = await measure(`${name} | ${page}`, [db.url, "page", query, values.dead ? "1" : "5"], "200");
    if (ms >= LIMIT_MS && !values.dead) process.exitCode = 1;
  }
  for (const [line, expected] of Object.entries(COMMANDS)) {
    await measure(`${name} | owed ${line}`, [db.url, "command", line], expected);
  }
}

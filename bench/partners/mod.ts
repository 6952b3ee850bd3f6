/**
 * Checks that broken webhook endpoints do not hold up healthy ones. Exits with 1 if a healthy group falls behind.
 * @module
 */
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { type EventInstance, fireAll, type Outbox } from "../../mod.ts";
import { startProcess, whenReady } from "../../tests/support/processes.ts";
import { Resources } from "../harness/resources.ts";
import { median } from "../harness/statistics.ts";
import { Endpoints, type Group } from "./endpoints.ts";
import { InvoicePaid, openOutbox } from "./outbox.ts";

const USAGE = `Usage: deno task bench:partners [--minutes <number>]
   or: bun bench/partners/mod.ts ...

One relay on Postgres sends webhooks to 2,000 local endpoints, of which a tenth hang, refuse connections or throttle.
It needs about 5,000 open files (ulimit -n).

  --minutes  length of the run, a whole number of at least 4 (default 20)`;

const GROUPS: readonly Group[] = [
  { name: "fast", count: 1_695, answerMs: 50, events: 1, periodSeconds: 20 },
  { name: "slow", count: 100, answerMs: 1_200, events: 1, periodSeconds: 20 },
  { name: "slow and busy", count: 5, answerMs: 1_200, events: 2, periodSeconds: 1 },
  // More than the publisher's 100 slots.
  { name: "hung", count: 140, fault: "hangs", events: 1, periodSeconds: 10 },
  { name: "refusing", count: 30, fault: "refuses", events: 1, periodSeconds: 10 },
  { name: "throttling", count: 30, fault: "throttles", answerMs: 50, events: 30, periodSeconds: 60 },
];

/** A backlog has grown if it has risen by more than this many seconds of its group's traffic. */
const TOLERANCE_SECONDS = 2;

/** Each group's backlog, second by second. */
type Backlogs = Map<Endpoints, number[]>;

process.exitCode = await main();

async function main(): Promise<number> {
  const { values } = parseArgs({ options: { minutes: { type: "string", default: "20" } }, strict: false });
  const minutes = Number(values.minutes);
  if (!Number.isInteger(minutes) || minutes < 4 || Object.keys(values).length > 1) {
    console.log(USAGE);
    return values.help ? 0 : 2;
  }
  await using resources = new Resources();
  await using db = await resources.postgres();
  await using outbox = openOutbox(db.url);
  await outbox.storage.migrate();

  using servers = new DisposableStack();
  const all = GROUPS.map((group) => servers.use(new Endpoints(group)));
  for (const endpoints of all) await endpoints.listen();
  // Only now, or a later group could be given their ports.
  for (const endpoints of all) if (endpoints.group.fault === "refuses") endpoints.close();

  await using relay = await whenReady(startProcess(new URL("./outbox.ts", import.meta.url), { args: [db.url] }));
  const backlogs = await Promise.race([sendTraffic(outbox, all, minutes * 60), relay.exited.then(() => undefined)]);
  if (backlogs === undefined) throw new Error(`The relay exited: ${relay.stderr.slice(-20).join("\n")}`);
  return report(backlogs) ? 0 : 1;
}

/** Fires each second's events, and samples the backlogs just before the next second's. */
async function sendTraffic(outbox: Outbox, all: readonly Endpoints[], seconds: number): Promise<Backlogs> {
  const backlogs: Backlogs = new Map(all.map((endpoints) => [endpoints, []]));
  const beganAt = performance.now();
  for (let second = 1; second <= seconds; second++) {
    const events = all.flatMap((endpoints) => takeEvents(endpoints, second));
    await outbox.transaction((tx) => fireAll(tx, events));
    await sleep(Math.max(0, beganAt + second * 1000 - performance.now()));
    for (const [{ fired, accepted }, samples] of backlogs) samples.push(fired - accepted.size);
    if (second % 60 !== 0) continue;
    const waiting = [...backlogs].map(([{ group }, samples]) => `${samples.at(-1)} ${group.name}`);
    console.error(`minute ${second / 60}, waiting: ${waiting.join(", ")}`);
  }
  return backlogs;
}

/** Returns the group's events for this second, and counts them as fired. */
function takeEvents(endpoints: Endpoints, second: number): EventInstance[] {
  const { periodSeconds, events: length } = endpoints.group;
  const events = endpoints.ports
    .filter((_, index) => (index + second) % periodSeconds === 0)
    .flatMap((port) => Array.from({ length }, () => InvoicePaid({ customerId: String(port), total: "49.00" })));
  endpoints.fired += events.length;
  return events;
}

/** Compares the median backlogs of the run's second and last quarters. Returns whether every healthy group kept up. */
function report(backlogs: Backlogs): boolean {
  const rows = [...backlogs].map(([{ group, fired, accepted, requests }, samples]) => {
    const quarter = samples.length / 4;
    const early = median(samples.slice(quarter, 2 * quarter));
    const late = median(samples.slice(3 * quarter));
    const hasGrown = late - early > TOLERANCE_SECONDS * fired / samples.length;
    return {
      group: `${group.count} ${group.name}`,
      fired,
      requests,
      accepted: accepted.size,
      "early backlog": early,
      "late backlog": late,
      "peak backlog": Math.max(...samples),
      check: group.fault ? "" : hasGrown ? "MISSED" : "ok",
    };
  });
  console.table(rows);
  return rows.every(({ check }) => check !== "MISSED");
}

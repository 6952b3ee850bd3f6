/** Exercises the CLI and HTTP app on the released libSQL database, and lists what scripts can rely on. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { catalogue, deadDeliveries, fire, listEvents, receiveMessage, runConsumer, runRelay } from "@owed/outbox";
import { createDashboard } from "@owed/outbox/dashboard";
import { createHealthApp, type HealthApp } from "@owed/outbox/http";
import { withFailureCause } from "../../../src/util/failure_policy.ts";
import { temporaryFile } from "../../support/databases.ts";
import { startProcess } from "../../support/processes.ts";
import { waitFor } from "../../support/wait_for.ts";
import * as app from "./app.ts";
import { execute, openStorage, releasedDatabase } from "./databases.ts";
import { isSince, type Release } from "./releases.ts";

/** Status codes, JSON keys and metric series, by command line or request. No wording is included. */
export type Observations = Record<string, string[]>;

const MESSAGES = "APP --consumer billing --since 30000d --until 1ms --json";
const CHANGE = "--dry-run --yes --json";
const REASONS = ["unparseable", "unidentified", "mismatched", "permanent", "exhausted", "givenUp", "lapsed", "unknown"]
  .map((reason) => `--reason ${reason}`).join(" ");
const STATUSES = ["scheduled", "pending", "claimed", "failed", "succeeded", "dead", "orphaned", "cancelled"]
  .map((status) => `--status ${status}`).join(" ");
const CONDITIONS = ["paused", "suspended", "failing", "behind", "undelivered", "healthy"]
  .map((condition) => `--condition ${condition}`).join(" ");

/** Every command and flag of 0.1.0. Those that change the database come last. */
const COMMANDS = [
  "--help",
  "-h",
  "--version",
  "completion bash",
  "migrate APP",
  "migrate APP --print --after 1",
  "migrate POSTGRES_APP --print --roles",
  "status APP --json",
  "status --json",
  "check UNMIGRATED_APP --json",
  "failed APP --receiver failed --json",
  "dead APP --receiver dead --fingerprint FINGERPRINT --json",
  "dead APP --status orphaned --json",
  "dead APP --status cancelled --json",
  "dead APP --status dead --ids",
  "events APP --name order.placed --limit 2 --json",
  "show APP EVENT --payload --json",
  "show DELIVERY --json",
  "quiet APP --within 1ms --json",
  "catalogue APP --json",
  "catalogue APP --format asyncapi",
  "catalogue APP --format markdown --seen",
  "catalogue APP --against FILE --json",
  "catalogue APP --format json --output FILE",
  `replay APP EVENT --receiver succeeded ${CHANGE}`,
  `requeue APP --receiver dead --delivery-id DELIVERY --fingerprint FINGERPRINT --limit 1 --rate 100 ${CHANGE}`,
  `unblock APP blocked customer-7 ${CHANGE}`,
  `cancel APP --reason test --receiver pending --event order.placed --event-id EVENT --limit 1 ${CHANGE}`,
  `cancel APP --reason test --delivery-id PENDING ${CHANGE}`,
  `prune APP --older-than 1d --limit 1 --batch-rows 100 ${CHANGE}`,
  `messages dead ${MESSAGES} --message-id dead ${REASONS}`,
  ...["replay", "discard"].map((verb) =>
    `messages ${verb} ${MESSAGES} --message-id dead --reason permanent --limit 1 --dry-run --yes`
  ),
  `messages reconcile ${MESSAGES} --message-id claimed --limit 1 --dry-run --yes`,
  "run APP --limit 1 --lane default --worker-id test --json",
  "run APP --passes 1 --batch-size 1 --grace 30s --host 127.0.0.1 --port 0 --json",
  "run APP --passes 1 --no-http --json",
  "APP --once --all-lanes --concurrency 2 --json",
];

/** Those that 0.2.0 added. They run first, and leave the deliveries unchanged. */
const ADDED_IN_0_2 = [
  "help pause",
  "pause APP --receiver pending --reason test --actor ops --for 1h30m --json",
  "pause APP --lane default --until 2100-01-01 --dry-run --json",
  "show APP PENDING --json",
  "resume APP --lane default --dry-run --json",
  "resume APP --receiver pending --json",
  "show APP --message-id parked --json",
  "events APP --key customer-7 --since 2020-01-01 --until 2100-01-01 --by-occurred-at --limit 1 --json",
  "events APP --correlation EVENT --json",
  "events APP --after CURSOR --json",
  `replay APP EVENT --respect-due ${CHANGE}`,
  `backfill APP --receiver pending --event order.placed --since 2020-01-01 --until 2100-01-01 --by-occurred-at ${CHANGE}`,
  `backfill APP --receiver pending --after CURSOR --max-backlog 10 --rate 100 ${CHANGE}`,
  `backfill APP --receiver pending --no-wait --include-suppressed --allow-repeats ${CHANGE}`,
];
/** Those that 0.3.0 added. They run first, and change only the deliveries of other applications. */
const ADDED_IN_0_3 = [
  "workers APP --env-file ENV_FILE --json",
  "deliveries APP --limit 1 --json",
  `deliveries APP ${STATUSES} --receiver scheduled --target eu --key customer-7 --after 1000 --json`,
  "deliveries APP --event-id EVENT --delivery-id DELIVERY --error declined --fingerprint FINGERPRINT --json",
  "deliveries APP --since 2020-01-01 --until 2200-01-01 --ids",
  "deliveries APP --delivery-id 1000 --json",
  "targets APP --json",
  `targets APP --receiver scheduled --target eu ${CONDITIONS} --limit 1 --json`,
  "failed APP --target eu --json",
  "dead APP --target eu --json",
  "show APP ERASED --json",
  "show APP --message-id dead --payload --json",
  "pause APP --receiver scheduled --target eu --json",
  "resume APP --receiver scheduled --target eu --json",
  "retry APP --receiver failed --delivery-id DELIVERY --fingerprint FINGERPRINT --limit 1 --rate 100 --dry-run --json",
  "retry APP --target eu --include-scheduled --dry-run --yes --json",
  "requeue APP --target eu --dry-run --json",
  "cancel APP --reason test --target eu --dry-run --json",
  "replay APP EVENT --target eu --dry-run --json",
  "replay APP --status cancelled --receiver cancelled --dry-run --json",
  "replay APP --delivery-id DELIVERY --dry-run --json",
  "erase APP --event-id EVENT --dry-run --json",
  "erase APP --actor user:7 --dry-run --json",
  "erase APP --key user-2 --yes --json",
];
/** Those that 0.4.0 added. They run first, and change only the events of another application. */
const ADDED_IN_0_4 = [
  "deliveries --status cancelled --receiver controlled.remind --json",
  "erase APP --key offer-2 --dry-run --json",
  "erase APP --key offer-2 --include-caused --yes --json",
];
/** Those that 0.6.0 added. They run first, and change only the deliveries of another application. */
const ADDED_IN_0_6 = [
  "migrate APP --wait-for-database",
  "cancel APP --reason test --key customer-7 --dry-run --json",
  "replay APP --status dead --receiver dead --fingerprint FINGERPRINT --since 2020-01-01 --dry-run --json",
  `dismiss APP --reason test --receiver dead --delivery-id DELIVERY --fingerprint FINGERPRINT --limit 1 ${CHANGE}`,
  "dismiss APP --reason test --status orphaned --target eu --dry-run --json",
  "dismiss APP --reason test --delivery-id 1000 --dry-run --json",
  "dismiss APP --reason test --yes --json",
  "dismiss --reason test --status dead --receiver controlled.book --yes --json",
];
/** Since 0.6.0. It delivers, so it runs last. */
const WAITING_RELAY = "run APP --passes 1 --port 0 --wait-for-database --json";
/** Those for named outboxes, since 0.4.0. */
const SEVERAL_COMMANDS = [
  "migrate SEVERAL_APP",
  "status SEVERAL_APP --json",
  "status SEVERAL_APP --outbox eu --json",
  "check SEVERAL_APP --outbox eu --outbox us --json",
  "dead SEVERAL_APP --outbox eu --receiver dead --json",
  "dead SEVERAL_APP --json",
  "run SEVERAL_APP --once --json",
];
const DASHBOARD_COMMANDS = ["--dashboard", "--read-only-dashboard"].map((flag) =>
  `run APP --passes 1 --port 0 ${flag} --json`
);
const DASHBOARD_PAGES = [
  "overview",
  "failures",
  "events",
  "message&id=parked",
  "receiver&key=dead",
  "requeue&receiver=dead",
  "cancel&receiver=pending",
  "pause&receiver=pending",
  "deliveries&status=dead&receiver=dead",
  "delivery&id=1",
  "targets",
  "workers",
  "erase",
  "erase&key=customer-7",
  "retry&receiver=failed",
  "restore&receiver=cancelled",
  "replayDeliveries&delivery=1",
  "pauseTarget&receiver=scheduled&target=eu",
  "resumeTarget&receiver=scheduled&target=eu",
  "dismiss&receiver=dead&status=dead",
  "dismiss&receiver=orphaned&status=orphaned",
];
const TOKEN = "compatibility-test-token-0123456789";

export async function observeCli(release: Release): Promise<Observations> {
  const commands = isSince(release, "0.2.0") ? [...ADDED_IN_0_2, ...COMMANDS, ...DASHBOARD_COMMANDS] : [...COMMANDS];
  if (isSince(release, "0.3.0")) commands.unshift(...ADDED_IN_0_3);
  if (isSince(release, "0.4.0")) commands.unshift(...ADDED_IN_0_4);
  if (isSince(release, "0.6.0")) {
    commands.unshift(...ADDED_IN_0_6);
    commands.push(WAITING_RELAY);
  }
  await using database = await releasedDatabase(release, "libsql");
  await using outbox = app.outbox(openStorage("libsql", database.url));
  await outbox.storage.migrate();
  await using file = temporaryFile("catalogue.json");
  // A renamed event gives `--against` a breaking change to report.
  writeFileSync(file.path, JSON.stringify(catalogue(outbox)).replaceAll("order.shipped", "order.sent"));
  await using envFile = temporaryFile(".env");
  writeFileSync(envFile.path, "OWED_LOG=off\n");
  const rows = await outbox.storage.findDeliveries({});
  const rowOf = (key: string) => rows.find(({ receiverKey }) => receiverKey === key)!;
  const placeholders: Record<string, string> = {
    APP: fileURLToPath(new URL("app.ts", import.meta.url)),
    POSTGRES_APP: fileURLToPath(new URL("postgres_app.ts", import.meta.url)),
    UNMIGRATED_APP: fileURLToPath(new URL("unmigrated_app.ts", import.meta.url)),
    SEVERAL_APP: fileURLToPath(new URL("several_app.ts", import.meta.url)),
    FILE: file.path,
    ENV_FILE: envFile.path,
    ERASED: rowOf("controlled.welcome")?.eventId,
    CURSOR: (await listEvents(outbox, { limit: 1 })).next!,
    EVENT: rowOf("dead").eventId,
    DELIVERY: rowOf("dead").id,
    PENDING: rowOf("pending").id,
    FINGERPRINT: (await deadDeliveries(outbox, { receivers: ["dead"] }))[0]!.fingerprint,
  };
  const observed: Observations = {
    fingerprint: [placeholders.FINGERPRINT!],
    ...await runCommands(commands, placeholders, database.url),
  };
  if (isSince(release, "0.4.0")) {
    // `check` warns about receivers that no relay has served lately, and the stored database only gets older.
    await execute("libsql", database.url, `update owed_receivers set last_seen = ${Date.now() * 1000}`);
    // A command closes the outboxes that the module exports, so each needs its own process.
    for (const line of SEVERAL_COMMANDS) Object.assign(observed, await runCommands([line], placeholders, database.url));
  }
  return observed;
}

async function runCommands(
  commands: readonly string[],
  placeholders: Record<string, string>,
  databaseUrl: string,
): Promise<Observations> {
  const lines = commands.map((line) => line.split(" ").map((word) => placeholders[word] ?? word));
  await using child = startProcess(new URL("run_commands.ts", import.meta.url), {
    args: [JSON.stringify(lines)],
    env: { DATABASE_URL: databaseUrl, OWED_LOG: "off", OWED_DASHBOARD_TOKEN: TOKEN },
  });
  await child.exited;
  const results = [...child.stdout.join("\n").matchAll(/(.*?)^#(exit \d+)$/gms)];
  assert.equal(results.length, commands.length, child.stderr.join("\n"));
  return Object.fromEntries(results.map(([, output, exit], index) => [commands[index], [exit, ...jsonKeys(output!)]]));
}

export async function observeHttp(release: Release): Promise<Observations> {
  await using database = await releasedDatabase(release, "libsql");
  await using outbox = app.outbox(openStorage("libsql", database.url));
  await outbox.storage.migrate();
  const http = createHealthApp(outbox, { token: TOKEN, timeout: { minutes: 1 } });
  const observed: Observations = {};
  async function request(method: string, path: string, authorized = false): Promise<void> {
    observed[`${method} ${path}${authorized ? " with token" : ""}`] = await answerOf(http, method, path, authorized);
  }
  const dashboard = createDashboard(outbox, { authorize: () => ({ actor: "ops" }) });
  for (const page of DASHBOARD_PAGES) observed[`dashboard ${page}`] = await pageOf(dashboard, page);
  await request("POST", "/deliver");
  await request("GET", "/deliver", true);
  await request("POST", "/deliver?deadline=never", true);
  await request("POST", "/deliver?deadline=5m", true);
  await receiveMessage(app.billing(outbox), app.message("new"));

  const stop = new AbortController();
  const ready = Promise.withResolvers<void>();
  const running = runRelay(outbox, { signal: stop.signal, onReady: () => ready.resolve() });
  try {
    await Promise.race([ready.promise, running]);
    await waitFor(async () => {
      const text = await (await http.request("/metrics")).text();
      return ["deliver", "upkeep"].every((loop) => text.includes(`loop="${loop}"`));
    }, { what: "the metric labels loop=deliver and loop=upkeep" });
    for (const path of ["/livez", "/readyz", "/healthz", "/metrics"]) await request("GET", path);
  } finally {
    stop.abort();
    await running;
  }
  if (isSince(release, "0.7.0")) {
    const broker = { name: "down", run: () => Promise.reject(new Error("the broker is down")) };
    await assert.rejects(runConsumer(app.billing(outbox), broker), /the broker is down/);
    for (const path of ["/livez", "/readyz"]) {
      observed[`after a broker's error: GET ${path}`] = await answerOf(http, "GET", path, false);
    }
  }
  if (isSince(release, "0.8.0")) {
    const rejection = withFailureCause(new Error("wrong password"), "credentialsRejected");
    const broker = { name: "locked", run: () => Promise.reject(rejection) };
    await assert.rejects(runConsumer(app.billing(outbox), broker), /wrong password/);
    for (const path of ["/livez", "/readyz"]) {
      observed[`after rejected credentials: GET ${path}`] = await answerOf(http, "GET", path, false);
    }
  }
  if (isSince(release, "0.6.0")) {
    await assert.rejects(runRelay(outbox, { concurrency: 0 }), RangeError);
    for (const path of ["/livez", "/readyz"]) {
      observed[`after a relay's error: GET ${path}`] = await answerOf(http, "GET", path, false);
    }
  }
  return isSince(release, "0.4.0") ? { ...observed, ...await observeSeveral(database.url) } : observed;
}

/** The HTTP app and dashboard of named outboxes, whose receiver throws `NoLongerNeeded`. */
async function observeSeveral(databaseUrl: string): Promise<Observations> {
  const outboxes = app.regions(openStorage("libsql", databaseUrl), openStorage("libsql", `${databaseUrl}-us`));
  await using eu = outboxes.eu;
  await using us = outboxes.us;
  await us.storage.migrate();
  const observed: Observations = {};
  const dashboard = createDashboard(outboxes, { authorize: () => ({ actor: "ops" }) });
  for (const page of ["overview", "overview&outbox=us", "erase&outbox=eu&key=offer-2&caused=1"]) {
    observed[`several: dashboard ${page}`] = await pageOf(dashboard, page);
  }
  const http = createHealthApp(outboxes, { token: TOKEN, timeout: { minutes: 1 } });
  for (const path of ["/deliver?outbox=eu&deadline=5m", "/deliver?deadline=5m"]) {
    await eu.transaction((tx) => fire(tx, app.OfferMade({ id: 3, note: "" })));
    observed[`several: POST ${path}`] = await answerOf(http, "POST", path, true);
  }
  for (const path of ["/livez", "/readyz", "/readyz?outbox=eu", "/readyz?outbox=asia", "/metrics"]) {
    observed[`several: GET ${path}`] = await answerOf(http, "GET", path, false);
  }
  return observed;
}

async function answerOf(http: HealthApp, method: string, path: string, authorized: boolean): Promise<string[]> {
  const headers = authorized ? { authorization: `Bearer ${TOKEN}` } : {};
  const response = await http.request(path, { method, headers });
  return [`status ${response.status}`, ...(path === "/metrics" ? metricSeries : jsonKeys)(await response.text())];
}

async function pageOf(dashboard: ReturnType<typeof createDashboard>, page: string): Promise<string[]> {
  return [`status ${(await dashboard(new Request(`http://localhost/?page=${page}`))).status}`];
}

/** Each key's path, with its type unless the value is null. Empty for output that is not JSON. */
function jsonKeys(text: string): string[] {
  function walk(value: unknown, path: string): string[] {
    if (value === null) return [path];
    if (Array.isArray(value)) return [`${path} array`, ...value.flatMap((item) => walk(item, `${path}[]`))];
    const entries = typeof value === "object" ? Object.entries(value) : [];
    return [`${path} ${typeof value}`, ...entries.flatMap(([key, item]) => walk(item, `${path}.${key}`))];
  }
  return /^\s*[[{]/.test(text) ? [...new Set(walk(JSON.parse(text), "$"))].sort() : [];
}

/** Each metric's type and label names, and the label values that queries select by. */
function metricSeries(text: string): string[] {
  const facts = text.split("\n").flatMap((line) => {
    if (line.startsWith("# TYPE ")) return [line.slice("# TYPE ".length)];
    const name = /^\w+/.exec(line)?.[0];
    if (!name) return [];
    return [...line.matchAll(/(\w+)="([^"]*)"/g)].map(([, label, value]) =>
      ["le", "loop", "outcome"].includes(label!) ? `${name}{${label}=${value}}` : `${name}{${label}}`
    );
  });
  return [...new Set(facts)].sort();
}

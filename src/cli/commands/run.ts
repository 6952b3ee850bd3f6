import { object } from "@optique/core/constructs";
import { message, optionName, text } from "@optique/core/message";
import { multiple } from "@optique/core/modifiers";
import type { InferValue } from "@optique/core/parser";
import { option } from "@optique/core/primitives";
import type { DeliveryCounts } from "../../delivery/completer/completer.ts";
import { deliverPending } from "../../passes/deliver_pending.ts";
import { DEFAULT_LANE } from "../../declaration/lanes.ts";
import { type LaneSelection, lanesOf, requireLane, servesLane } from "../../delivery/lanes.ts";
import { untilAborted } from "../../util/timeout.ts";
import { workerId as workerIdOf } from "../../util/worker_name.ts";
import { logger } from "../../util/log.ts";
import { coreOf, type Outbox } from "../../core.ts";
import { runRelay } from "../../relay/relay.ts";
import { sweepOnce } from "../../relay/run_once.ts";
import { appArgument, durationOption, integerOption, jsonOption, nameValue, wordOption } from "../options.ts";
import { type Command, defineCommand, exampleFooter } from "../command.ts";
import { DatabaseWait } from "../database_wait.ts";
import { whileOnlyShopData } from "../example_shop.ts";
import { exitCodes, UsageError } from "../exit_codes.ts";
import { type App, type Apps, openApps, requireMigrated } from "../open_app.ts";
import { HealthServer, httpSettings } from "../http.ts";
import { isTerminal, printLines, printNotice } from "../output.ts";
import { deferHandlers, onStop } from "../../relay/signals.ts";
import { sumCounts } from "../../relay/several.ts";
import { reportFailure } from "../report_failure.ts";
import { withOutboxName } from "../../util/outbox_name.ts";
import process from "node:process";
import { definedOptions } from "../../util/defined_options.ts";

const log = logger(["relay"]);

const parser = object({
  app: appArgument(),
  once: option("--once", { description: message`Claim until nothing is due, then exit: for a scheduled job.` }),
  limit: integerOption("--limit", { min: 0, max: 10_000 }, message`Claim once, at most N deliveries, then exit.`),
  concurrency: integerOption(
    "--concurrency",
    { min: 1, max: 1000 },
    message`Concurrent deliveries. Default: the outbox's setting (10). Use 1 for strict order.`,
  ),
  batchSize: integerOption(
    "--batch-size",
    { min: 1, max: 1000 },
    message`Maximum deliveries per claim. Default: the outbox's setting, or 100, which a relay raises to 1000 while receivers keep up. Not with ${
      optionName("--limit")
    }.`,
  ),
  passes: integerOption("--passes", { min: 1 }, message`Exit after N database polls.`),
  grace: durationOption(
    "--grace",
    message`How long receivers may run after the first signal: seconds, or 30s, 2m. Unfinished deliveries are then released without using an attempt. Default: no limit.`,
  ),
  waitForDatabase: option("--wait-for-database", {
    description:
      message`Wait while the database is unreachable or lacks migrations, instead of exiting. A rejected login still fails.`,
  }),
  lane: multiple(option("--lane", nameValue(), {
    description: message`A lane to serve; repeat it for several. Default: ${
      text("default")
    }, for receivers without a lane and unknown receivers.`,
  })),
  allLanes: option("--all-lanes", { description: message`Serve every lane.` }),
  workerId: wordOption("--worker-id", message`The name recorded with claims. Default: host and process id.`),
  port: integerOption(
    "--port",
    { min: 0, max: 65_535 },
    message`Port for probes and metrics; 0 picks a free port. Default: OWED_PORT, or 6933.`,
  ),
  host: wordOption("--host", message`Address for probes and metrics. Default: OWED_HOST, or 127.0.0.1.`),
  noHttp: option("--no-http", { description: message`Disable the HTTP server.` }),
  dashboard: option("--dashboard", {
    description: message`Serve the dashboard at /dashboard. Requires OWED_DASHBOARD_TOKEN.`,
  }),
  readOnlyDashboard: option("--read-only-dashboard", { description: message`Serve the dashboard without actions.` }),
  json: jsonOption(),
});

type RunArguments = InferValue<typeof parser>;

/** `owed [run] [APP]`. */
export const run: Command = defineCommand("run", parser, {
  brief: message`Deliver events until stopped (the default command).`,
  description: message`Runs due deliveries and waits for more. The first SIGTERM or SIGINT lets running deliveries \
finish, releases the rest and exits with 0; a second exits immediately. On exit, prints counts by status (as JSON \
outside a terminal). Serves /livez, /readyz and /metrics, and \
POST /deliver when OWED_DELIVER_TOKEN is set.`,
  footer: exampleFooter(
    ["owed ./shop/outbox.ts", "deliver until stopped"],
    ["owed ./shop/outbox.ts --grace 30s", "in a container that is killed after 40 seconds"],
    ["owed ./shop/outbox.ts --wait-for-database", "when it may start before its database"],
    ["owed ./shop/outbox.ts --once", "from a scheduler"],
    ["owed ./shop/outbox.ts --lane mail --batch-size 5", "serve only a slow lane"],
    ["owed ./outboxes.ts --outbox eu,us", "serve only some of several outboxes"],
    ["owed", "in a clone of owed: the example shop, on a database that holds nothing else"],
  ),
}, execute);

async function execute(args: RunArguments): Promise<number> {
  rejectConflictingOptions(args);
  const stopping = new AbortController();
  using _signals = onStop(() => stopping.abort(), reportForcedExit);
  const codes: number[] = [exitCodes.ok];
  await deferHandlers(() => runUntilStopped(args, stopping.signal, (error) => codes.push(reportFailure(error))));
  return Math.max(...codes);
}

/** Reports that one of several outboxes failed. */
type OnFailure = (error: unknown) => void;

async function runUntilStopped(args: RunArguments, stop: AbortSignal, onFailure: OnFailure): Promise<void> {
  const http = isOneShot(args) ? undefined : httpSettings(args);
  await using server = http && new HealthServer(http);
  // Nothing is claimed during startup, so a stop need not wait for an unresponsive database.
  const opened = await untilAborted(start(args, server, stop), stop);
  if (opened === undefined) return await printCounts({}, args);
  try {
    const work = (signal: AbortSignal): Promise<DeliveryCounts> =>
      isOneShot(args) ? deliverOnce(opened, args, signal, onFailure) : deliver(opened, args, server, signal);
    const { exampleShop } = opened.apps[0]!;
    const counts = exampleShop === undefined ? work(stop) : whileOnlyShopData(exampleShop, stop, work);
    await printCounts(await counts, args, stop);
  } finally {
    await Promise.all(opened.apps.map(({ outbox }) => outbox.close()));
  }
}

function reportForcedExit(signal: string): void {
  printNotice(
    `owed: exiting immediately on a second signal (${signal}); running deliveries are retried when their leases expire`,
  );
}

function isOneShot({ once, limit }: RunArguments): boolean {
  return once || limit !== undefined;
}

function rejectConflictingOptions(args: RunArguments): void {
  const { once, limit, batchSize, passes, grace, lane, allLanes, port, host } = args;
  if (lane.length > 0 && allLanes) {
    throw new UsageError("--all-lanes serves every lane, so it takes no --lane; give one of them");
  }
  if (limit !== undefined && batchSize !== undefined) {
    throw new UsageError("--limit is one claim, so it takes no --batch-size; give one of them");
  }
  if (!isOneShot(args)) return;
  const mode = once ? "--once" : "--limit";
  if (passes !== undefined) throw new UsageError(`${mode} ends by itself, so it takes no --passes; give one of them`);
  if (grace !== undefined) throw new UsageError(`${mode} lets what runs finish, so it takes no --grace; leave it out`);
  if (args.dashboard || args.readOnlyDashboard) {
    throw new UsageError(`${mode} ends by itself, so it cannot serve the dashboard; give one of them`);
  }
  if (port === undefined && host === undefined) return;
  throw new UsageError(
    `${mode} ends by itself and serves nothing, so it takes no --port and no --host; leave them out`,
  );
}

async function start(args: RunArguments, server: HealthServer | undefined, stop: AbortSignal): Promise<Apps> {
  const waitForServer = async (): Promise<void> => {
    stop.throwIfAborted();
    const wait = new DatabaseWait("start", stop);
    await server?.serveStarting(() => wait.error);
    await wait.untilServerAnswers();
  };
  const beforeOpening = args.waitForDatabase ? waitForServer : undefined;
  const opened = await openApps({ app: args.app, fallback: "example", beforeOpening });
  for (const app of opened.apps) await withOutboxName(app.outboxName, () => startOne(app, opened.isRecord, args));
  return opened;
}

async function startOne(app: App, isOneOfSeveral: boolean, args: RunArguments): Promise<void> {
  const served = servedLanes(app.outbox, args);
  requireKnownLane(app, served);
  // With several outboxes, each checks its migrations when it starts to deliver, so none waits for another's database.
  const checksLater = isOneOfSeveral || (args.waitForDatabase && !app.migratesItself);
  if (!checksLater) await requireMigrated(app);
  log.info("worker {worker} is delivering for {app} in {database}", {
    worker: workerIdOf(args.workerId),
    app: app.name,
    database: app.database,
  });
  const others = lanesOf(coreOf(app.outbox, "run a relay").registry).filter((lane) => !servesLane(served, lane));
  if (others.length > 0) log.info("what is owed in lane {lanes} is left to other relays", { lanes: others.join(", ") });
}

/** The lanes that the arguments ask for. Commas separate names, unless a declared name contains them. */
function servedLanes(outbox: Outbox, { lane, allLanes }: Pick<RunArguments, "lane" | "allLanes">): LaneSelection {
  if (lane.length === 0) return allLanes ? null : DEFAULT_LANE;
  const declared = lanesOf(coreOf(outbox, "run a relay").registry);
  return lane.flatMap((given) => declared.includes(given) ? given : given.split(",").map((name) => name.trim()));
}

function requireKnownLane({ outbox, outboxName }: App, lane: LaneSelection): void {
  try {
    requireLane(coreOf(outbox, "run a relay").registry, lane);
  } catch (error) {
    throw new UsageError(`${outboxName === undefined ? "" : `[${outboxName}] `}${(error as Error).message}`);
  }
}

async function deliver(
  { apps, isRecord }: Apps,
  args: RunArguments,
  server: HealthServer | undefined,
  signal: AbortSignal,
): Promise<DeliveryCounts> {
  const { concurrency, grace, passes, batchSize, workerId, waitForDatabase } = args;
  const { outbox } = apps[0]!;
  const served = isRecord ? Object.fromEntries(apps.map(({ outboxName, outbox }) => [outboxName!, outbox])) : outbox;
  // Closed here, so that its requests end before the outboxes close.
  await using _server = server;
  await server?.serve(served, signal);
  return await runRelay(served, {
    signal,
    waitForDatabase,
    lane: servedLanes(outbox, args),
    ...definedOptions({ concurrency, batchSize, workerId, grace, passes }),
    onReady: () => log.info("the relay is ready"),
  });
}

async function deliverOnce(
  { apps, isRecord }: Apps,
  args: RunArguments,
  signal: AbortSignal,
  onFailure: OnFailure,
): Promise<DeliveryCounts> {
  const { limit, batchSize, workerId } = args;
  const deliverIn = async (app: App): Promise<DeliveryCounts> => {
    const { outbox } = app;
    const concurrency = args.concurrency ?? coreOf(outbox, "run a relay").settings.concurrency;
    const options = { signal, concurrency, lane: servedLanes(outbox, args) };
    try {
      const check = (): Promise<void> => requireMigrated(app);
      if (args.waitForDatabase) await new DatabaseWait("start", signal).retry(check);
      else if (isRecord) await untilAborted(check(), signal);
      if (signal.aborted) return {};
      const counts = await deliverPending(outbox, { ...options, ...definedOptions({ batchSize, workerId, limit }) });
      await sweepOnce(outbox, signal);
      return counts;
    } catch (error) {
      if (signal.aborted && error === signal.reason) return {};
      if (!isRecord) throw error;
      onFailure(error);
      return {};
    }
  };
  return sumCounts(await Promise.all(apps.map((app) => withOutboxName(app.outboxName, () => deliverIn(app)))));
}

async function printCounts(
  counts: DeliveryCounts,
  { json, once, limit }: RunArguments,
  stop?: AbortSignal,
): Promise<void> {
  const all = { dead: 0, failed: 0, orphaned: 0, pending: 0, succeeded: 0, ...counts };
  // A single line, so that log collectors can parse it.
  if (json || !isTerminal(process.stdout)) return await printLines(JSON.stringify(all));
  const parts = Object.entries(all).filter(([, count]) => count > 0)
    .map(([status, count]) => `${count} ${status}`);
  const ranToCompletion = (once || limit !== undefined) && stop?.aborted === false;
  await printLines(parts.join(", ") || (ranToCompletion ? "Nothing due." : "Nothing delivered."));
}

import { object } from "@optique/core/constructs";
import { message, optionName, text } from "@optique/core/message";
import { multiple } from "@optique/core/modifiers";
import type { InferValue } from "@optique/core/parser";
import { command, constant, option } from "@optique/core/primitives";
import type { DeliveryCounts } from "../../delivery/completer/completer.ts";
import { deliverPending } from "../../delivery/deliver_pending.ts";
import { DEFAULT_LANE } from "../../declaration/lanes.ts";
import { type LaneSelection, lanesOf, requireLane, servesLane } from "../../delivery/lanes.ts";
import { workerId as workerIdOf } from "../../util/worker_name.ts";
import { logger } from "../../util/log.ts";
import { coreOf, type Outbox } from "../../core.ts";
import { runRelay } from "../../relay/relay.ts";
import { appArgument, durationOption, integerOption, jsonOption, nameValue, wordOption } from "../options.ts";
import { type Command, defineCommand, exampleFooter } from "../command.ts";
import { UsageError } from "../exit_codes.ts";
import { type App, openApp, requireMigrated } from "../open_app.ts";
import { type HttpSettings, httpSettings, serveHealth } from "../http.ts";
import { isTerminal, printLine, printNotice } from "../output.ts";
import { onStop } from "../../relay/signals.ts";
import process from "node:process";

const log = logger(["relay"]);

/** `relay [run] [APP]`. */
const parser = command(
  "run",
  object({
    command: constant("run"),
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
  }),
  {
    brief: message`Deliver events until stopped (the default command).`,
    description: message`Runs due deliveries and waits for more. The first SIGTERM or SIGINT lets running deliveries \
finish, releases the rest and exits with 0; a second exits immediately. On exit, prints counts by status (as JSON \
outside a terminal). Serves /livez, /readyz and /metrics, and \
POST /deliver when OWED_DELIVER_TOKEN is set.`,
    footer: exampleFooter(
      ["relay ./shop/outbox.ts", "deliver until stopped"],
      ["relay ./shop/outbox.ts --grace 30s", "in a container that is killed after 40 seconds"],
      ["relay ./shop/outbox.ts --once", "from a scheduler"],
      ["relay ./shop/outbox.ts --lane mail --batch-size 5", "serve only a slow lane"],
      ["DATABASE_URL=file:shop.db relay", "the example shop, in a file"],
    ),
  },
);

type RunArguments = InferValue<typeof parser>;

/** Runs deliveries and prints the counts. */
export const run: Command = defineCommand("run", parser, execute);

async function execute(args: RunArguments): Promise<void> {
  rejectConflictingOptions(args);
  const stopping = new AbortController();
  using _signals = onStop(() => stopping.abort(), reportForcedExit);
  const stop = stopping.signal;
  const http = isOneShot(args) ? undefined : httpSettings(args);
  const app = await unlessStopped(start(args), stop);
  if (app === undefined) return await printCounts({}, args);
  const { outbox } = app;
  try {
    await printCounts(await deliver(outbox, args, http, stop), args, stop);
  } finally {
    await outbox.close();
  }
}

function reportForcedExit(signal: string): void {
  printNotice(
    `relay: exiting immediately on a second signal (${signal}); running deliveries are retried when their leases expire`,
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

async function start({ app: name, workerId, ...args }: RunArguments): Promise<App> {
  const app = await openApp({ app: name, fallback: "example" });
  const served = servedLanes(app.outbox, args);
  requireKnownLane(app.outbox, served);
  await requireMigrated(app);
  await rejectForeignDeliveries(app);
  log.info("worker {worker} is delivering for {app} in {database}", {
    worker: workerIdOf(workerId),
    app: app.name,
    database: app.database,
  });
  const others = lanesOf(coreOf(app.outbox, "run a relay")).filter((lane) => !servesLane(served, lane));
  if (others.length > 0) log.info("what is owed in lane {lanes} is left to other relays", { lanes: others.join(", ") });
  return app;
}

/**
 * Guards against omitting APP by mistake: the example shop would appear healthy while marking the real application's
 * deliveries as orphaned.
 *
 * @throws {UsageError} if deliveries are owed to other receivers
 */
async function rejectForeignDeliveries({ outbox, kind, database, migratesItself }: App): Promise<void> {
  if (kind !== "example" || migratesItself) return;
  const { registry, storage } = coreOf(outbox, "run a relay");
  const owed = await storage.strangers([...registry.receivers.keys()], 0);
  if (owed.length === 0) return;
  const some = owed.slice(0, 3).map((key) => `"${key}"`).join(", ") + (owed.length > 3 ? " and others" : "");
  throw new UsageError(
    `Cannot run the example shop on ${database}: it holds deliveries for another application's receivers ` +
      `(${some}); name the module that exports their outbox, as ./outbox.ts`,
  );
}

/** The lanes that the arguments ask for. Commas separate names, unless a declared name contains them. */
function servedLanes(outbox: Outbox, { lane, allLanes }: Pick<RunArguments, "lane" | "allLanes">): LaneSelection {
  if (lane.length === 0) return allLanes ? null : DEFAULT_LANE;
  const declared = lanesOf(coreOf(outbox, "run a relay"));
  return lane.flatMap((given) => declared.includes(given) ? given : given.split(",").map((name) => name.trim()));
}

function requireKnownLane(outbox: Outbox, lane: LaneSelection): void {
  try {
    requireLane(coreOf(outbox, "run a relay"), lane);
  } catch (error) {
    throw new UsageError((error as Error).message);
  }
}

/** Nothing is claimed during startup, so a stop need not wait for an unresponsive database. */
async function unlessStopped<T>(work: Promise<T>, stop: AbortSignal): Promise<T | undefined> {
  const stopped = Promise.withResolvers<undefined>();
  const resolve = () => stopped.resolve(undefined);
  stop.addEventListener("abort", resolve);
  if (stop.aborted) resolve();
  try {
    return await Promise.race([work, stopped.promise]);
  } finally {
    stop.removeEventListener("abort", resolve);
  }
}

async function deliver(
  outbox: Outbox,
  args: RunArguments,
  http: HttpSettings | undefined,
  signal: AbortSignal,
): Promise<DeliveryCounts> {
  const { limit, grace, passes, batchSize, workerId } = args;
  const concurrency = args.concurrency ?? coreOf(outbox, "run a relay").settings.concurrency;
  const common = { signal, concurrency, lane: servedLanes(outbox, args), ...definedOptions({ batchSize, workerId }) };
  if (isOneShot(args)) return await deliverPending(outbox, { ...common, ...definedOptions({ limit }) });
  await using _server = await serveHealth(outbox, http, signal);
  return await runRelay(outbox, {
    ...common,
    ...definedOptions({ grace, passes }),
    onReady: () => log.info("the relay is ready"),
  });
}

/** Drops undefined values, as `exactOptionalPropertyTypes` requires. */
function definedOptions<T extends object>(options: T): { [K in keyof T]?: NonNullable<T[K]> } {
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined)) as {
    [K in keyof T]?: NonNullable<T[K]>;
  };
}

async function printCounts(
  counts: DeliveryCounts,
  { json, once, limit }: RunArguments,
  stop?: AbortSignal,
): Promise<void> {
  const all = { dead: 0, failed: 0, orphaned: 0, pending: 0, succeeded: 0, ...counts };
  // A single line, so that log collectors can parse it.
  if (json || !isTerminal(process.stdout)) return await printLine(JSON.stringify(all));
  const parts = Object.entries(all).filter(([, count]) => count > 0)
    .map(([status, count]) => `${count} ${status}`);
  const ranToCompletion = (once || limit !== undefined) && stop?.aborted === false;
  await printLine(parts.join(", ") || (ranToCompletion ? "Nothing due." : "Nothing delivered."));
}

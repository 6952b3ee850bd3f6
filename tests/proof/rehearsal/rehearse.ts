/** Takes one shop through incidents, while its customers keep ordering. */
import { configure, reset } from "@logtape/logtape";
import { VirtualTime } from "../../support/virtual_time.ts";
import { takeTime } from "../../support/wait_for.ts";
import type { BackendName } from "../backends.ts";
import { Random } from "../random.ts";
import { Checker } from "./checker.ts";
import { LONG_WAIT_MS } from "./checks/delays.ts";
import { isSettled } from "./checks/rows.ts";
import { openMysql, openPostgres, undoneBy } from "./database.ts";
import { type Incident, INCIDENTS, type Stage } from "./incidents.ts";
import { openLibsqlFile } from "./libsql_file.ts";
import { Production } from "./production.ts";
import { currentShop } from "./shop.ts";

const OPENERS = { Postgres: openPostgres, MySQL: openMysql, libSQL: openLibsqlFile };
/** Long enough for an order to arrive or use up its attempts, and then wait for two minutes. */
const BRIEF_MS = LONG_WAIT_MS + 40_000;
/** When an incident stops waiting for its next step. Six lapsed leases fit. */
const STEP_LIMIT_MS = 480_000;
const RECOVERY_LIMIT_MS = 130_000;

export interface RehearsalOptions {
  readonly seed: number;
  /** Keys of `INCIDENTS`, in order. */
  readonly incidents: readonly string[];
  /** Cuts each long incident to just over two minutes. By default, only in real time. */
  readonly isBrief?: boolean;
  readonly onIncident?: (name: string, checker: Checker) => void;
}

export interface Rehearsal {
  readonly figures: Readonly<Record<string, number>>;
  readonly violations: string[];
}

/** The incidents that can happen on a database, in the seed's order. */
export function incidentsOn(backend: BackendName, seed: number): string[] {
  const has = backend === "libSQL" ? "virtual time" : "a server";
  return new Random(seed).shuffle(Object.keys(INCIDENTS).filter((name) => (INCIDENTS[name]!.needs ?? has) === has));
}

export async function rehearse(backend: BackendName, options: RehearsalOptions): Promise<Rehearsal> {
  const log: string[] = [];
  await using _logging = await collectWarnings(log);
  using time = backend === "libSQL" ? new VirtualTime() : undefined;
  const run = <R>(work: () => Promise<R>): Promise<R> => time?.run(work) ?? work();
  const { seed, incidents, isBrief = !time, onIncident } = options;
  const random = new Random(seed);
  using _jitter = seedJitter(seed);
  const figures = { incidents: incidents.length, "deliveries and messages": 0, "long waits": 0 };
  const violations: string[] = [];
  let production: Production | undefined;
  for (const name of incidents) {
    await run(async () => {
      production ??= await Production.open(await OPENERS[backend]());
      production.world.forget();
      log.length = 0;
      const checker = new Checker(production, INCIDENTS[name]!, log);
      await play(INCIDENTS[name]!, checker, isBrief, random);
      onIncident?.(name, checker);
      figures["deliveries and messages"] += production.world.work.length;
      figures["long waits"] += checker.longWaits.length;
      violations.push(...checker.violations.map((violation) => `${name}: ${violation}`));
      // After a failure, the next incident gets a new shop, so that it is not blamed for the damage.
      if (checker.violations.length === 0 && name !== incidents.at(-1)) return;
      await production[Symbol.asyncDispose]();
      production = undefined;
    });
  }
  return { figures, violations };
}

async function play(incident: Incident, checker: Checker, isBrief: boolean, random: Random): Promise<void> {
  const closing = new AbortController();
  let isTrading = true;
  void checker.production.trade(closing.signal).then(() => isTrading = false);
  const recovered = new AbortController();
  const probing = checker.watchProbes(recovered.signal);
  // Varies where the incident falls between orders, polls and heartbeats.
  await takeTime(5_000 + random.below(5_000));
  await incident.play(stageOf(checker, isBrief)).catch((error) => checker.report("did not finish", String(error)));
  const endedAt = Date.now();
  closing.abort();
  // An incident that causes no long wait would otherwise be checked only after the recovery.
  if (incident.cause === undefined) await checker.check();
  const hasRecovered = await poll(RECOVERY_LIMIT_MS, async () => !isTrading && await isSettled(checker.production));
  recovered.abort();
  await probing;
  await checker.conclude(endedAt);
  if (!hasRecovered) checker.report("did not recover", isTrading ? "an order hangs" : "work is left");
}

function stageOf(checker: Checker, isBrief: boolean): Stage {
  const { production, production: { world, database } } = checker;
  return {
    production,
    world,
    database,
    isBrief,
    log: checker.log,
    async place(count, details) {
      const orders = production.orders(count, details);
      await production.web.place(orders);
      return world.work.filter(({ order }) => orders.some(({ id }) => id === order.id));
    },
    async until(what, condition) {
      if (!await poll(STEP_LIMIT_MS, () => checker.watchWaits().then(condition))) {
        throw new Error(`Gave up waiting for ${what}`);
      }
    },
    async endure(minutes) {
      await poll(isBrief ? BRIEF_MS : minutes * 60_000, async () => {
        await checker.watchWaits();
        return isBrief && checker.hasSeenEveryWait;
      });
      // A brief incident may end before anything has waited for long.
      if (!isBrief && checker.truth.cause && checker.longWaits.length === 0) {
        checker.report("nothing waited", "no cause was checked");
      }
    },
    async expectProbe(shop, probe, status, body) {
      const answer = await shop.probe(probe);
      if (answer.status === status && body.test(answer.body)) return;
      checker.report(`${probe} did not answer ${status} with ${body}`, `${answer.status} ${answer.body}`);
    },
  };
}

/** Whether the condition came true within the limit. */
async function poll(limitMs: number, condition: () => Promise<unknown>): Promise<boolean> {
  for (const end = Date.now() + limitMs; Date.now() < end; await takeTime(1_000)) {
    if (await condition()) return true;
  }
  return false;
}

/** Makes the library's random delays follow the seed. */
function seedJitter(seed: number): Disposable {
  const [original, random] = [Math.random, new Random(seed)];
  Math.random = () => random.next();
  return { [Symbol.dispose]: () => Math.random = original };
}

/** Collects what the library prints without any setup. */
async function collectWarnings(log: string[]): Promise<AsyncDisposable> {
  await configure({
    sinks: { log: ({ message }) => void (currentShop.getStore()?.killedAt ?? log.push(message.join(""))) },
    loggers: [
      { category: "owed", lowestLevel: "warning", sinks: ["log"] },
      { category: ["logtape", "meta"], lowestLevel: "fatal" },
    ],
  });
  return undoneBy(reset);
}

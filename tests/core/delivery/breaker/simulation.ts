/** Sends traffic to a simulated partner through a real outbox, in virtual time. */
import { createOutbox, deliverPending, event, fireAll, receiver, RetryAfter } from "../../../../mod.ts";
import { Random } from "../../../proof/random.ts";
import { recordLogs } from "../../../suite/outbox/logs.ts";
import { openBuiltinSqlite, virtualTimeDriver } from "../../../suite/storage/open_builtin_sqlite.ts";
import { startRelay } from "../../../support/relay.ts";
import { inVirtualTime } from "../../../support/virtual_time.ts";
import { takeTime } from "../../../support/wait_for.ts";

export const PASS_SECONDS = 60;
const CALL_MS = 20;

export interface Message {
  readonly second: number;
  /** The partner rejects a bad one, and the handler returns early for one that is opted out. */
  readonly kind: "healthy" | "bad" | "opted out";
}

export interface Scenario {
  readonly traffic: readonly Message[];
  /** The longest that the run lasts. */
  readonly seconds: number;
  /** From and until which second the partner is down. */
  readonly outage?: readonly [number, number];
  /** The share of calls that it fails while it is up. */
  readonly flakiness?: number;
  readonly throwsRetryAfter?: boolean;
  readonly maxAttempts?: number;
}

export const WORKERS = ["a relay", "passes", "passes in new processes", "passes with a limit"] as const;
export const SHAPES = ["single deliveries", "targets", "batches", "ordering keys", "batches with targets"] as const;

export interface Setup {
  readonly worker: typeof WORKERS[number];
  readonly shape: typeof SHAPES[number];
  readonly seed: number;
  readonly circuitBreaker: boolean;
}

const Sent = event<{ n: number }>("sent", { key: ({ n }) => String(n) });

class Partner {
  /** The second at which each message arrived, by its index in the traffic. */
  readonly arrivals = new Map<number, number>();
  /** The same for the second target, which never fails. */
  readonly otherArrivals = new Map<number, number>();
  callsInOutage = 0;
  readonly #scenario: Scenario;
  readonly #start = Date.now();
  /** A message meets the same luck in each run, in whatever order it is sent. */
  readonly #luck: Random[];

  constructor(scenario: Scenario, seed: number) {
    const seeds = new Random(seed);
    this.#scenario = scenario;
    this.#luck = scenario.traffic.map(() => new Random(seeds.below(2 ** 32)));
  }

  get second() {
    return (Date.now() - this.#start) / 1000;
  }

  /** Makes one call, and returns the messages that were rejected. */
  async send(numbers: number[]) {
    const { traffic, outage: [from, until] = [0, 0], flakiness = 0 } = this.#scenario;
    const sent = numbers.filter((n) => traffic[n]!.kind !== "opted out");
    if (sent.length === 0) return [];
    await takeTime(CALL_MS);
    if (this.second >= from && this.second < until) {
      this.callsInOutage++;
      return sent;
    }
    const rejected = sent.filter((n) => traffic[n]!.kind === "bad" || this.#luck[n]!.next() < flakiness);
    for (const n of sent) if (!rejected.includes(n)) this.arrivals.set(n, this.second);
    return rejected;
  }
}

function receiverOf(partner: Partner, { throwsRetryAfter, maxAttempts = 5 }: Scenario, setup: Setup) {
  const { shape, circuitBreaker } = setup;
  const options = { circuitBreaker, maxAttempts, giveUpAfter: { days: 2 } };
  const failure = () => throwsRetryAfter ? new RetryAfter({ seconds: 3 }) : new Error("503");
  const targets = shape.endsWith("targets") && { targets: () => ["partner", "another partner"] };
  if (shape.startsWith("batches")) {
    return receiver(Sent, "crm", async (all, ctx) => {
      const isForPartner = (index: number) => ctx.deliveries[index]!.target !== "another partner";
      const rejected = await partner.send(all.filter((_, index) => isForPartner(index)).map(({ n }) => n));
      if (rejected.length === all.length) throw failure();
      all.forEach(({ n }, index) => isForPartner(index) || partner.otherArrivals.set(n, partner.second));
      all.forEach(({ n }, index) => isForPartner(index) && rejected.includes(n) && ctx.fail(index, failure()));
    }, { ...options, ...targets, batch: { max: 10 } });
  }
  return receiver(Sent, "crm", async ({ n }, { target }) => {
    if (target === "another partner") partner.otherArrivals.set(n, partner.second);
    else if ((await partner.send([n])).length > 0) throw failure();
  }, {
    ...options,
    ordered: shape === "ordering keys",
    ...targets,
  });
}

/** Runs until every healthy message has arrived, or the scenario's time is up. */
export async function simulate(scenario: Scenario, setup: Setup) {
  await using cleanup = new AsyncDisposableStack();
  const { storage } = cleanup.use(await openBuiltinSqlite({ queuesWrites: true, driver: virtualTimeDriver }));
  await storage.migrate();
  await recordLogs();
  // With random jitter, two runs of even the same setup would differ by minutes.
  cleanup.adopt(Math.random, (random) => void (Math.random = random));
  Math.random = () => 0.5;
  return await inVirtualTime(async () => {
    const { traffic, seconds } = scenario;
    const { worker } = setup;
    const partner = new Partner(scenario, setup.seed);
    const open = () => createOutbox({ storage, receivers: [receiverOf(partner, scenario, setup)] });
    const outbox = open();
    const until = (second: number) => takeTime(Math.max(0, second - partner.second) * 1000);
    const isComplete = () =>
      traffic.every(({ kind }, n) => kind !== "healthy" || partner.arrivals.has(n)) &&
      (!setup.shape.endsWith("targets") || partner.otherArrivals.size === traffic.length);

    async function fireTraffic() {
      const bySecond = Map.groupBy(traffic.keys(), (n) => traffic[n]!.second);
      for (const [second, numbers] of [...bySecond].sort(([a], [b]) => a - b)) {
        await until(second);
        await outbox.transaction((tx) => fireAll(tx, numbers.map((n) => Sent({ n }))));
      }
    }

    async function deliver() {
      await using _ = worker === "a relay" ? await startRelay(outbox) : undefined;
      for (let second = PASS_SECONDS; second <= seconds && !isComplete(); second += PASS_SECONDS) {
        await until(second);
        if (worker === "passes") await deliverPending(outbox, { concurrency: 10 });
        if (worker === "passes in new processes") await deliverPending(open());
        if (worker === "passes with a limit") await deliverPending(open(), { limit: 500 });
      }
    }

    await Promise.all([fireTraffic(), deliver()]);
    return { arrivals: partner.arrivals, otherArrivals: partner.otherArrivals, callsInOutage: partner.callsInOutage };
  });
}

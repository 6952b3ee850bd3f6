import { CONCURRENCY } from "../contestants/consumer.ts";
import { KeyedConsumer } from "../contestants/keyed_consumer.ts";
import type { Benchmark, Figures, Target } from "../harness/benchmark.ts";
import type { BenchDatabase, OpenDatabase, Resources } from "../harness/resources.ts";

/** How many messages of other keys pass a blocked one. It is fixed, so that only the backlog grows. */
const PASSING = 300;

interface Workload {
  readonly name: string;
  readonly description: string;
  readonly figures: readonly string[];
  /** Returns the figures' values. */
  run(db: BenchDatabase, n: number): Promise<number[]>;
}

const WORKLOADS: readonly Workload[] = [{
  name: "ordered-one-key",
  description: `an ordered consumer gets ${CONCURRENCY} messages at once, all with one key`,
  figures: ["per second"],
  async run(db, n) {
    await using consumer = await KeyedConsumer.open(db.url, { ordered: true });
    return [await perSecond(n, () => consumer.subscribe(n, () => "busy"))];
  },
}, {
  name: "ordered-many-keys",
  description: `an ordered consumer gets ${CONCURRENCY} messages at once, each with its own key`,
  figures: ["per second"],
  async run(db, n) {
    await using consumer = await KeyedConsumer.open(db.url, { ordered: true });
    return [await perSecond(n, () => consumer.subscribe(n, (id) => `key-${id}`))];
  },
}, {
  name: "ordered-backlog",
  description: `n messages are parked behind a failed one, ${PASSING} of other keys pass them, and then they run`,
  figures: ["parked per second", "passed per second", "drained per second"],
  async run(db, n) {
    await using consumer = await KeyedConsumer.open(db.url, { ordered: true });
    const parked = await perSecond(n, () => consumer.park(n, "blocked"));
    // The planner now knows that one key has all the rows.
    await db.settle();
    const passed = await perSecond(PASSING, () => consumer.subscribe(PASSING, (id) => `key-${id}`));
    return [parked, passed, await perSecond(n, () => consumer.drain())];
  },
}, {
  name: "receive-message",
  description: `n calls of receiveMessage at once, over ${10 * CONCURRENCY} keys`,
  figures: ["per second"],
  async run(db, n) {
    await using consumer = await KeyedConsumer.open(db.url, { ordered: false });
    return [await perSecond(n, () => consumer.receive(n, (id) => `key-${id % (10 * CONCURRENCY)}`))];
  },
}];

/** Measures consumers of keyed messages at two sizes, to show a cost that grows faster than the work. */
export function consumeOrderBenchmarks(resources: Resources): Benchmark[] {
  const databases: Record<string, OpenDatabase> = {
    postgres: () => resources.postgres(),
    libsql: () => resources.libsql(),
  };
  return WORKLOADS.flatMap((workload) =>
    Object.entries(databases).map(([database, open]) => benchmarkOf(workload, database, open))
  );
}

function benchmarkOf({ name, description, figures, run }: Workload, database: string, open: OpenDatabase): Benchmark {
  async function measure(n: number): Promise<Figures> {
    await using db = await open();
    const values = await run(db, n);
    return Object.fromEntries(figures.map((figure, index) => [figure, values[index]!]));
  }
  return {
    name: `${name}/${database}`,
    description,
    n: 200,
    contestants: [{ name: "owed, n", run: measure }, { name: "owed, 10n", run: (n) => measure(10 * n) }],
    targets: figures.map((figure): Target => ({ contestant: "owed, 10n", figure, of: "ratio", atLeast: 0.8 })),
  };
}

async function perSecond(n: number, work: () => Promise<void>): Promise<number> {
  const startedAt = performance.now();
  await work();
  return n / (performance.now() - startedAt) * 1000;
}

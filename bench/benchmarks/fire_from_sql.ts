import postgres, { type Sql } from "postgres";
import { createOutbox, fire, type Outbox, receiver, runRelay } from "../../mod.ts";
import { sqlIntake } from "../../src/delivery/sql_intake.ts";
import { Fired, storageAt } from "../contestants/owed.ts";
import { type Benchmark, check, type Contestant } from "../harness/benchmark.ts";
import { jobOf } from "../harness/job.ts";
import { inParallel } from "../harness/parallel.ts";
import type { Resources } from "../harness/resources.ts";

const WRITERS = 8;

type Fire = (id: number, outbox: Outbox, sql: Sql) => Promise<unknown>;

const fromTypeScript: Fire = (id, outbox) => outbox.transaction((tx) => fire(tx, Fired(jobOf(id))));
const fromSql: Fire = (id, _, sql) =>
  sql.begin((tx) => tx`select owed.fire(${Fired.name}, ${JSON.stringify(jobOf(id))})`);

/** Compares events fired from SQL, which pass through the intake, with events fired from TypeScript. */
export function fireFromSqlBenchmarks(resources: Resources): Benchmark[] {
  const contestants = (isBacklog: boolean) => [
    delivering("TypeScript", resources, fromTypeScript, isBacklog),
    delivering("SQL", resources, fromSql, isBacklog),
  ];
  return [{
    name: "from-sql/live",
    description: `${WRITERS} writers fire one event per transaction beside a relay; events delivered per second`,
    n: 5_000,
    contestants: contestants(false),
    targets: [{ contestant: "SQL", figure: "per second", of: "ratio", atLeast: 0.5 }],
  }, {
    name: "from-sql/backlog",
    description: "a relay drains events that were fired before it started; events delivered per second",
    n: 5_000,
    contestants: contestants(true),
  }];
}

function delivering(name: string, resources: Resources, fireOne: Fire, isBacklog: boolean): Contestant {
  return {
    name,
    async run(n) {
      await using db = await resources.postgres();
      const sql = postgres(db.url, { max: WRITERS, onnotice() {} });
      await using _ = { [Symbol.asyncDispose]: () => sql.end() };
      const [seen, done] = [new Set<number>(), Promise.withResolvers<void>()];
      const count = receiver(Fired, "bench.count", ({ id }) => void (seen.add(id).size === n && done.resolve()));
      const receivers = fireOne === fromSql ? [sqlIntake(), count] : [count];
      await using writer = createOutbox({ storage: storageAt(db.url, sql), receivers });
      await using outbox = createOutbox({ storage: storageAt(db.url), receivers });
      await outbox.storage.migrate();
      const fireEvents = () => inParallel(WRITERS, n, (id) => fireOne(id, writer, sql));
      if (isBacklog) await fireEvents();
      await db.settle();

      const began = performance.now();
      const relaying = runRelay(outbox);
      if (!isBacklog) await fireEvents();
      await Promise.race([done.promise, relaying]);
      const seconds = (performance.now() - began) / 1000;
      await outbox.close();
      await relaying;
      check((await sql`select from owed.deliveries`).length === 0 && seen.size === n, "some events were not delivered");
      return { "per second": n / seconds };
    },
  };
}

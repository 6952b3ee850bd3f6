import assert from "node:assert/strict";
import {
  cancelDeliveries,
  deadDeliveries,
  deliverPending,
  type Outbox,
  pruneEvents,
  replayEvents,
  requeueDead,
} from "../../../../mod.ts";
import { type Cases, type Given, later, rejection, upTo } from "../given.ts";
import { failing, onOrder, order } from "../samples.ts";

interface Options {
  readonly signal: AbortSignal;
  readonly onProgress: () => void;
}

/** A long operation over 1100 deliveries that are dead, or owed. */
interface Long {
  readonly begin: (given: Given) => Promise<Outbox>;
  readonly run: (outbox: Outbox, options: Options, given: Given) => Promise<unknown>;
  /** Reads its progress from the tables. */
  readonly done: (given: Given) => Promise<number>;
}

async function dead(given: Given): Promise<Outbox> {
  const before = given.outbox([failing("mail", { maxAttempts: 1 })]);
  await given.fire(before, ...upTo(1100).map(order));
  await deliverPending(before, { batchSize: 1000 });
  return given.outbox([onOrder("mail")]);
}

async function owed(given: Given): Promise<Outbox> {
  const outbox = given.outbox([onOrder("mail")]);
  await given.fire(outbox, ...upTo(1100).map(order));
  return outbox;
}

const count = async (given: Given, status: string) =>
  (await given.rows()).filter((row) => row.status === status).length;

const long: Readonly<Record<string, Long>> = {
  "a replay": {
    begin: dead,
    run: async (outbox, options, given) => replayEvents(outbox, (await given.events()).map(({ id }) => id), options),
    done: (given) => count(given, "pending"),
  },
  "a requeue": {
    begin: dead,
    run: (outbox, options) => requeueDead(outbox, options),
    done: (given) => count(given, "pending"),
  },
  "a cancel": {
    begin: owed,
    run: (outbox, options) => cancelDeliveries(outbox, { receivers: ["mail"], reason: "over", ...options }),
    done: (given) => count(given, "cancelled"),
  },
  "a prune": {
    begin: dead,
    run: (outbox, options) =>
      pruneEvents(outbox, {
        now: later({ hours: 24 * 91 }),
        olderThan: { days: 90 },
        batchRows: 1000,
        limit: 1100,
        ...options,
      }),
    done: async (given) => 1100 - (await given.events()).length,
  },
};

export const abortedCases: Cases = Object.fromEntries(
  Object.entries(long).flatMap(([name, { begin, run, done }]) => [
    [`aborting ${name} rejects with the signal's reason after the current batch`, async (given) => {
      const outbox = await begin(given);
      const stop = new AbortController();
      const reason = new Error("no patience");
      let batches = 0;
      const onProgress = () => {
        batches++;
        stop.abort(reason);
      };
      assert.equal(await rejection(run(outbox, { signal: stop.signal, onProgress }, given)), reason);
      assert.deepEqual([batches, await done(given)], [1, 500]);
    }],
    [`${name} whose signal aborts with its last batch is done`, async (given) => {
      const outbox = await begin(given);
      const stop = new AbortController();
      let batches = 0;
      const onProgress = () => void (++batches === 3 && stop.abort());
      await run(outbox, { signal: stop.signal, onProgress }, given);
      assert.deepEqual([batches, await done(given)], [3, 1100]);
    }],
    [`${name} whose signal has aborted before changes nothing`, async (given) => {
      const outbox = await begin(given);
      const onProgress = () => assert.fail("Nothing is to be done");
      await assert.rejects(run(outbox, { signal: AbortSignal.abort(), onProgress }, given), { name: "AbortError" });
      assert.equal(await done(given), 0);
    }],
  ]),
);

/** Aborting read-only operations. */
export const abortedReadCases: Cases = {
  "an aborted dead-letter listing stops reading and rejects with the signal's reason": async (
    given,
  ) => {
    const outbox = await dead(given);
    for (const [reads, isDone] of [[1, false], [3, true]] as const) {
      const stop = new AbortController();
      let read = 0;
      const onProgress = () => void (++read === reads && stop.abort());
      const looking = deadDeliveries(outbox, { signal: stop.signal, onProgress });
      if (isDone) assert.equal((await looking)[0]?.count, 1100);
      else await assert.rejects(looking, { name: "AbortError" });
      assert.equal(read, reads);
    }
  },
};

import assert from "node:assert/strict";
import {
  checkOutbox,
  type ConsumerOptions,
  erase,
  handle,
  PermanentFailure,
  receiveMessage,
  reconcileMessages,
  replayMessages,
  retryParked,
  unblockMessages,
} from "../../../mod.ts";
import { outboxStatus } from "../../../src/operations/monitor/status.ts";
import { StoppedClock } from "../../support/manual_time.ts";
import { turn, waitFor } from "../../support/wait_for.ts";
import { again, billing, type Cases, comeDue, type Given, lapse, states, upTo, withInbox } from "./given.ts";
import { message, OrderPlaced, OrderShipped } from "./samples.ts";
import { Source } from "./source.ts";
import { done, quick, start } from "./worker.ts";
import { patientHealthApp } from "../../support/health_app.ts";

const step = (order_id: number, key: string | null = "order-88") => message({ key, payload: { order_id } });

/** An ordered consumer, whose handler throws the error that `errors` has for an order. */
function ledger(given: Given, options: Partial<ConsumerOptions> = {}) {
  const seen: number[] = [];
  const errors = new Map<number, Error>();
  const work = ({ order_id }: { order_id: number }) => {
    if (errors.has(order_id)) throw errors.get(order_id);
    seen.push(order_id);
  };
  const handlers = { "order.placed": handle(OrderPlaced, work), "order.shipped": handle(OrderShipped, work) };
  const open = () => billing(given, work, { ordered: true, handlers, ...options });
  const one = open();
  async function receive(...ids: number[]) {
    const outcomes = [];
    for (const id of ids) outcomes.push(await receiveMessage(one, step(id)));
    return outcomes;
  }
  return { one, open, seen, errors, receive };
}

/** Order 1 has failed, and orders 2 and 3 wait for it. */
async function blocked(given: Given, options: Partial<ConsumerOptions> = {}) {
  const made = ledger(given, options);
  made.errors.set(1, new Error("no luck"));
  assert.deepEqual(await made.receive(1, 2, 3), ["parked", "parked", "parked"]);
  return made;
}

export const orderedCases: Cases = {
  ...Object.fromEntries((["transaction", "outside"] as const).map((site) => [
    `a parked message holds back the later ones of its key until it succeeds, with site ${site}`,
    async (given: Given) => {
      const { one, seen, errors } = await blocked(given, { site });
      assert.equal(await receiveMessage(one, message({ topic: "order.shipped", payload: { order_id: 4 } })), "parked");
      assert.equal(await receiveMessage(one, step(8, "other")), "processed");
      assert.equal(await receiveMessage(one, step(9, null)), "processed");
      await comeDue(given);
      assert.deepEqual([await retryParked(one), seen], [["parked"], [8, 9]]);

      errors.clear();
      await comeDue(given);
      await retryParked(one);
      assert.deepEqual(seen, [8, 9, 1, 2, 3, 4]);
      assert.deepEqual(await states(given), ["processed 3", ...Array(5).fill("processed 1")]);
    },
  ])),

  "a resend runs the blocking message and then those behind it, but not a waiting one": async (given) => {
    const { one, seen, errors } = ledger(given);
    const [first, second] = [step(1), step(2)];
    errors.set(1, new Error("no luck"));
    for (const sent of [first, second]) await receiveMessage(one, sent);
    errors.clear();
    assert.deepEqual([await receiveMessage(one, second), seen], ["duplicate", []]);
    assert.deepEqual([await receiveMessage(one, first), seen], ["processed", [1, 2]]);
  },

  "the key goes on when its blocking message is dead": async (given) => {
    const { one, seen, errors } = await blocked(given);
    errors.set(1, new PermanentFailure("never"));
    await comeDue(given);
    assert.deepEqual([await retryParked(one), seen], [["dead", "processed", "processed"], [2, 3]]);
  },

  "a message that arrives in another process while one is running waits for it": async (given) => {
    const log: string[] = [];
    const other = billing(given, ({ order_id }) => void log.push(`other ${order_id}`), { ordered: true });
    const one = billing(given, async ({ order_id }) => {
      if (order_id === 1) log.push(await receiveMessage(other, step(2)));
      log.push(`end ${order_id}`);
    }, { ordered: true, site: "outside" });
    await receiveMessage(one, step(1));
    assert.deepEqual(log, ["parked", "end 1", "end 2"]);
  },

  "several processes never run two messages of a key at once": async (given) => {
    let [running, most] = [0, 0];
    const { second = given.storage } = given.database;
    const processes = upTo(8).map((n) =>
      billing(given, async () => {
        most = Math.max(most, ++running);
        await given.database.query("select 1");
        running--;
      }, { ordered: true, site: "outside", storage: n % 2 ? second : given.storage })
    );
    for (const key of ["a", "b", "c"]) {
      await Promise.all(processes.map((one, n) => receiveMessage(one, step(n, key))));
      await retryParked(processes[0]!);
    }
    assert.deepEqual([most, await states(given)], [1, Array(24).fill("processed 1")]);
  },

  "a running consumer works through a backlog in order, despite failures": async (given) => {
    const source = new Source();
    const seen: number[] = [];
    const one = billing(given, async ({ order_id }, { attempt }) => {
      await turn();
      if (order_id % 5 === 1 && attempt === 1) throw new Error("no luck");
      seen.push(order_id);
    }, { ordered: true, settings: quick, retry: { backoff: { base: { milliseconds: 5 }, cap: { milliseconds: 5 } } } });
    await using _running = await start(one, source);
    source.publish(...upTo(20).map((id) => step(id)));
    await done(source);
    await waitFor(() => seen.length === 20, { what: "every message" });
    assert.deepEqual(seen, upTo(20));
  },

  "a key goes on although the process that ended its blocking message died before passing the turn": async (given) => {
    const { open, seen } = await blocked(given);
    await comeDue(given);
    const claim = { consumer: "billing", worker: "victim", leaseMs: 60_000, limit: 9, outside: false };
    const [claimed, ...others] = await given.storage.inbox.claim(claim);
    await given.storage.inbox.settle(claimed!.fence, { kind: "processed" });
    assert.deepEqual([others, await retryParked(open()), seen], [[], ["processed", "processed"], [2, 3]]);
  },

  "and so it does in a running consumer, or when the key's next message arrives": async (given) => {
    const { open, seen, receive } = await blocked(given, { settings: quick });
    const endWithoutPassing = () =>
      given.database.query(
        `update ${given.database.table("inbox")} set status = 'processed', completed_at = received_at
          where attempts > 0 and status = 'parked'`,
      );
    await endWithoutPassing();
    {
      // A call starts retries for only a second.
      using _clock = new StoppedClock();
      await receive(4);
    }
    assert.deepEqual(seen, [2, 3, 4]);

    await receive(1, 5);
    await endWithoutPassing();
    await using _running = await start(open(), new Source());
    await waitFor(() => seen.length === 4, { what: "the waiting message" });
    assert.deepEqual(seen, [2, 3, 4, 5]);
  },

  "a worker drains a key's backlog without polling, and without an empty claim for each message": async (given) => {
    const ids = upTo(20);
    const { errors, receive } = ledger(given);
    errors.set(ids[0]!, new Error("no luck"));
    await receive(...ids);
    await comeDue(given);
    let claims = 0;
    const storage = withInbox(given, { claim: (...args) => (claims++, given.storage.inbox.claim(...args)) });
    const { one, seen } = ledger(given, { storage, settings: { poll: { minutes: 1 } } });
    await using _running = await start(one, new Source());
    await waitFor(() => seen.length === ids.length, { what: "the backlog" });
    assert.deepEqual(seen, ids);
    assert.ok(claims < 1.5 * ids.length, `${claims} claims`);
  },

  "erasing the blocking message lets its key go on": async (given) => {
    const { one, open, seen, errors, receive } = ledger(given);
    const id = crypto.randomUUID();
    errors.set(1, new Error("no luck"));
    await receiveMessage(one, message({ id, payload: { order_id: 1 } }));
    await receive(2);
    await erase(given.outbox([]), { eventIds: [id] });
    assert.deepEqual([await retryParked(open()), seen], [["processed"], [2]]);
  },

  "a gap holds back its key until it is reconciled": async (given) => {
    const outbox = given.outbox([]);
    const dying = billing(given, async () => {
      await given.database.query(`update ${given.database.table("inbox")} set claimed_by = 'gone'`);
    }, { ordered: true, site: "outside" });
    await receiveMessage(dying, step(1));
    await lapse(given);
    const { one, seen, receive } = ledger(given, { site: "outside" });
    assert.deepEqual([await receive(2), await retryParked(one)], [["parked"], []]);
    assert.equal((await unblockMessages(outbox, { dryRun: true })).unblocked, 1);
    await reconcileMessages(outbox);
    await retryParked(one);
    assert.deepEqual(seen, [1, 2]);
  },

  "replayed messages run one at a time in their order, ahead of a later one that is failing": async (given) => {
    const { one, seen, errors, receive } = ledger(given);
    for (const id of [1, 2]) errors.set(id, new PermanentFailure("a bug"));
    errors.set(3, new Error("order 1 is missing"));
    assert.deepEqual(await receive(1, 2, 3, 4), ["dead", "dead", "parked", "parked"]);
    errors.clear();
    assert.equal(await replayMessages(given.outbox([])), 2);
    const claim = { consumer: "billing", worker: "other", leaseMs: 60_000, limit: 9, outside: false };
    assert.equal((await given.storage.inbox.claim(claim)).length, 1);
    await lapse(given);
    await retryParked(one);
    assert.deepEqual(seen, [1, 2, 3, 4]);
  },

  "a replayed message waits for a later one that is running": async (given) => {
    const log: string[] = [];
    const { one, errors, receive } = ledger(given, { site: "outside" });
    errors.set(1, new PermanentFailure("a bug"));
    await receive(1);
    const running = billing(given, async ({ order_id }) => {
      if (order_id === 2) {
        await replayMessages(given.outbox([]));
        log.push(`retried ${(await retryParked(one)).length}`);
      }
      log.push(`end ${order_id}`);
    }, { ordered: true, site: "outside" });
    await receiveMessage(running, step(2));
    assert.deepEqual(log, ["retried 0", "end 2", "end 1"]);
  },

  "the status, the metrics and the check show a blocked key": async (given) => {
    const outbox = given.outbox([]);
    const { one } = await blocked(given);
    await receiveMessage(one, step(1, "nothing waits here"));
    const { blocking, ...counts } = (await outboxStatus(outbox)).consumers![0]!;
    assert.deepEqual(counts, { consumer: "billing", parked: 2, waiting: 2, claimed: 0, dead: 0, gap: 0 });
    const metrics = await (await patientHealthApp(outbox).request("/metrics")).text();
    assert.match(metrics, /^owed_messages_parked\{consumer="billing"\} 4$/m);
    assert.equal(blocking.length, 1);
    assert.partialDeepStrictEqual(blocking[0], { key: "order-88", waiting: 2, error: "Error: no luck" });
    const findings = (await checkOutbox(outbox)).filter(({ what }) => what.startsWith("consumer"));
    assert.deepEqual(findings.map(({ id, what }) => `${id} ${what}`), [
      'W010 consumer "billing" has 1 key whose messages wait behind an unprocessed one',
    ]);
  },

  "unblocking lets a key's waiting messages go first, and the parked one keeps its retries": async (given) => {
    const outbox = given.outbox([]);
    const { one, seen, errors, receive } = await blocked(given);
    for (const id of [1, 7]) await receiveMessage(one, step(id, "other"));
    const count = async (options: object) => (await unblockMessages(outbox, options)).unblocked;
    assert.deepEqual([await count({ dryRun: true }), await count({ consumers: ["search"] })], [2, 0]);
    assert.deepEqual(await retryParked(one), []);

    assert.deepEqual([await count({ key: "order-88" }), await count({ key: "order-88" })], [1, 0]);
    await retryParked(one);
    assert.deepEqual([await receive(4), seen], [["processed"], [2, 3, 4]]);
    errors.clear();
    assert.deepEqual([await again(given, one), seen], [["processed"], [2, 3, 4, 1]]);
  },

  "a message that is running cannot be unblocked": async (given) => {
    const counts: number[] = [];
    const other = ledger(given);
    const one = billing(given, async ({ order_id }) => {
      if (order_id !== 1) return;
      await other.receive(2);
      counts.push((await unblockMessages(given.outbox([]))).unblocked);
    }, { ordered: true, site: "outside" });
    await receiveMessage(one, step(1));
    assert.deepEqual(counts, [0]);
  },
};

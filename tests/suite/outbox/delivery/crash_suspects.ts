import assert from "node:assert/strict";
import { deliverPending, event, receiver } from "../../../../mod.ts";
import { takeTime, waitFor } from "../../../support/wait_for.ts";
import { type Cases, type Given, upTo } from "../given.ts";
import { aboutTime, each } from "../timing.ts";

const Requested = event<{ name: string }>("report.requested");
const Placed = event<{ name: string }>("orders.placed");
const reports = (count: number, name = "suspect") => upTo(count).map(() => Requested({ name }));
const mails = (count: number) => upTo(count).map(() => Placed({ name: "mail" }));

/** Claims every delivery of the receivers and lets the leases lapse, as a relay does that is killed. */
async function kill(given: Given, times: number, ...keys: string[]) {
  for (const _ of upTo(times)) {
    await given.storage.claim({ worker: "killed", receivers: keys.map((key) => ({ key, leaseMs: 1 })), limit: 100 });
    await takeTime(5);
  }
}

/** A handler that records the order of its calls. Suspects are slow, and it notes any call that overlaps one. */
function recorder() {
  const started: string[] = [];
  const running: string[] = [];
  const overlaps: string[][] = [];
  async function handler({ name }: { name: string }) {
    started.push(name);
    if (running.push(name) > 1 && running.includes("suspect")) overlaps.push([...running]);
    await takeTime(name === "suspect" ? 1000 : 20);
    running.splice(running.indexOf(name), 1);
  }
  /** Waits for all calls, and returns how many suspects preceded the last call of other work. */
  async function suspectsAhead(calls: number) {
    await waitFor(() => started.length === calls, { what: "every call", everyMs: 100 });
    assert.deepEqual(overlaps, []);
    const last = started.findLastIndex((name) => name !== "suspect");
    return started.slice(0, last).filter((name) => name === "suspect").length;
  }
  return { handler, suspectsAhead };
}

async function batchSizesAfter(given: Given, lapses: number) {
  const sizes: number[] = [];
  const outbox = given.outbox([
    receiver(Requested, "report", (all) => void sizes.push(all.length), { batch: { max: 16 } }),
  ]);
  await given.fire(outbox, ...reports(16));
  await kill(given, lapses, "report");
  await deliverPending(outbox);
  return sizes;
}

export const crashSuspectCases: Cases = each(aboutTime, {
  "another receiver's backlog runs after the first suspect, and each suspect is logged": async (given) => {
    const { handler, suspectsAhead } = recorder();
    const outbox = given.outbox([receiver(Requested, "report", handler), receiver(Placed, "mail", handler)]);
    await given.fire(outbox, ...reports(6));
    const ids = (await given.rows()).map(({ id }) => id);
    await kill(given, 2, "report");
    await given.fire(outbox, ...mails(150));
    await using _ = await given.relay(outbox);
    assert.equal(await suspectsAhead(156), 1);
    assert.deepEqual(given.logs.problems().map((line) => /report runs delivery (\d+) alone/.exec(line)?.[1]), ids);
  },

  "the suspects of two receivers leave time for a third": async (given) => {
    const { handler, suspectsAhead } = recorder();
    const slow = ["report", "export"].map((key) => receiver(Requested, key, handler));
    const outbox = given.outbox([...slow, receiver(Placed, "mail", handler)]);
    await given.fire(outbox, ...reports(4));
    await kill(given, 2, "report", "export");
    await given.fire(outbox, ...mails(30));
    await using _ = await given.relay(outbox);
    assert.equal(await suspectsAhead(38), 2);
  },

  "the receiver's own new deliveries run between its suspects": async (given) => {
    const { handler, suspectsAhead } = recorder();
    const outbox = given.outbox([receiver(Requested, "report", handler)]);
    await given.fire(outbox, ...reports(6));
    await kill(given, 2, "report");
    await given.fire(outbox, ...reports(30, "new"));
    await using _ = await given.relay(outbox);
    assert.equal(await suspectsAhead(36), 1);
  },

  "another target runs between suspects": async (given) => {
    const { handler, suspectsAhead } = recorder();
    const outbox = given.outbox([receiver(Requested, "report", handler, { targets: ({ name }) => [name] })]);
    await given.fire(outbox, ...reports(6));
    await kill(given, 2, "report");
    await given.fire(outbox, ...reports(30, "healthy"));
    await using _ = await given.relay(outbox);
    assert.equal(await suspectsAhead(36), 1);
  },

  "a busy receiver does not starve the suspects": async (given) => {
    const { handler, suspectsAhead } = recorder();
    const mail = receiver(Placed, "mail", handler, { concurrency: 1 });
    const outbox = given.outbox([receiver(Requested, "report", handler), mail]);
    await given.fire(outbox, ...reports(3));
    await kill(given, 2, "report");
    await given.fire(outbox, ...mails(200));
    await using _ = await given.relay(outbox);
    assert.equal(await suspectsAhead(203), 3);
  },

  "deliverPending serves other work between suspects, and finishes both": async (given) => {
    const { handler, suspectsAhead } = recorder();
    const outbox = given.outbox([receiver(Requested, "report", handler), receiver(Placed, "mail", handler)]);
    await given.fire(outbox, ...reports(6));
    await kill(given, 2, "report");
    await given.fire(outbox, ...mails(10));
    assert.deepEqual(await deliverPending(outbox, { concurrency: 2 }), { succeeded: 16 });
    assert.equal(await suspectsAhead(16), 1);
  },

  "a suspect that meets an outage runs alone only once": async (given) => {
    let calls = 0;
    const down = () => Promise.reject(new Error(`503 on call ${++calls}`));
    const outbox = given.outbox([
      receiver(Requested, "report", down, { circuitBreaker: true, giveUpAfter: { days: 1 } }),
    ]);
    await given.fire(outbox, ...reports(1));
    await kill(given, 2, "report");
    await using _ = await given.relay(outbox);
    await waitFor(() => calls === 2, { what: "a retry", everyMs: 1000, extraMs: 60_000 });
    assert.equal(given.logs.problems().filter((line) => line.includes("alone")).length, 1);
  },

  "a relay does not hold the successes of lapsed rows, which the next crash would repeat": async (given) => {
    const recorded: number[] = [];
    const outbox = given.outbox([receiver(Requested, "report", async () => {
      await takeTime(2);
      recorded.push((await given.rows()).filter(({ status }) => status === "succeeded").length);
    })]);
    await given.fire(outbox, ...reports(6));
    await kill(given, 1, "report");
    await using _ = await given.relay(outbox, { concurrency: 1 });
    await waitFor(() => recorded.length === 6, { what: "every call" });
    assert.deepEqual(recorded, [0, 1, 2, 3, 4, 5]);
  },

  "a suspect batch is halved": async (given) => {
    assert.deepEqual(await batchSizesAfter(given, 2), [8, 4, 2, 1, 1]);
  },

  "each delivery of a batch has its last two chances alone": async (given) => {
    assert.deepEqual(await batchSizesAfter(given, 4), upTo(16).map(() => 1));
  },
});

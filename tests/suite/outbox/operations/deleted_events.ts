import assert from "node:assert/strict";
import { deliverPending, erase, PermanentFailure, pruneEvents, receiver } from "../../../../mod.ts";
import { ERASURE_ROWS } from "../../../../src/storage/sql/backend_queries/erasure.ts";
import { waitFor } from "../../../support/wait_for.ts";
import { type Cases, type Given, later, upTo } from "../given.ts";
import { change, Changed, Checkpoint, tracesOf } from "./erase_given.ts";
import { successQueries } from "../../../../src/storage/sql/queries/successes.ts";

const REASON = "The event was deleted from the events table";

async function deleteEvents({ database }: Given, key = "key-zoe"): Promise<void> {
  const events = database.table("events");
  await database.query(`delete from ${events} where ${events}.key = '${key}'`);
}

export const deletedEventCases: Cases = {
  "a claim cancels the delivery without running it": async (given) => {
    const outbox = given.outbox([receiver(Changed, "crm", () => assert.fail("The handler ran"))]);
    await change(outbox, "zoe");
    await deleteEvents(given);
    assert.deepEqual(await deliverPending(outbox), { cancelled: 1 });
    const { status, attempts, lastError } = await given.row();
    assert.deepEqual([status, attempts, lastError], ["cancelled", 0, REASON]);
  },

  "a relay cancels dead and retrying rows that hold up an ordered key": async (given) => {
    const outbox = given.outbox(
      [new PermanentFailure("no"), new Error("no")].map((error, n) =>
        receiver(Changed, `r${n}`, ({ step }) => step === 1 ? Promise.reject(error) : undefined, {
          ordered: true,
          onDead: "block",
        })
      ),
    );
    await change(outbox, "zoe");
    await change(outbox, "maxine");
    await deliverPending(outbox);
    await deleteEvents(given);
    await change(outbox, "zoe", 2);
    await using _relay = await given.relay(outbox);
    await waitFor(async () => (await given.rows()).slice(4).every(({ status }) => status === "succeeded"), {
      what: "the key's next event",
    });
    const rows = (await given.rows()).slice(0, 4);
    assert.deepEqual(rows.map(({ status }) => status), ["cancelled", "cancelled", "dead", "failed"]);
    assert.deepEqual(rows.slice(0, 2).map(({ lastError }) => lastError), [REASON, REASON]);
  },

  "a running delivery keeps its claim": async (given) => {
    const checkpoint = new Checkpoint();
    const outbox = given.outbox([receiver(Changed, "crm", () => checkpoint.wait(), { ordered: true })]);
    await change(outbox, "zoe");
    await checkpoint.during(deliverPending(outbox), async () => {
      await deleteEvents(given);
      await pruneEvents(outbox);
    });
    assert.deepEqual(await given.outcomes(), ["crm succeeded 1"]);
  },

  "ended rows are pruned after the retention, and the last success is kept": async (given) => {
    const outbox = given.outbox([
      receiver(Changed, "works", () => {}),
      receiver(Changed, "dies", () => Promise.reject(new PermanentFailure("no"))),
      receiver(Changed, "waits", () => {}, { due: { days: 1 } }),
    ]);
    await change(outbox, "zoe");
    await change(outbox, "maxine");
    await deliverPending(outbox);
    await deleteEvents(given);
    assert.deepEqual(await pruneEvents(outbox), { events: 0, deliveries: 0 });
    const expired = { olderThan: { hours: 1 }, now: later({ hours: 2 }) };
    assert.deepEqual(await pruneEvents(outbox, { ...expired, dryRun: true }), { events: 0, deliveries: 2 });
    assert.deepEqual(await pruneEvents(outbox, expired), { events: 0, deliveries: 2 });
    assert.deepEqual(await given.outcomes(), [
      "waits pending 0",
      "works succeeded 1",
      "dies dead 1",
      "waits pending 0",
    ]);
    await deleteEvents(given, "key-maxine");
    await pruneEvents(outbox, expired);
    assert.equal((await given.storage.queries(successQueries).lastSuccesses(["works"])).successes.length, 1);
  },

  "an idle relay prunes them": async (given) => {
    const settings = { retention: { milliseconds: 1 }, pruneEvery: { milliseconds: 10 }, poll: { milliseconds: 10 } };
    const outbox = given.outbox([receiver(Changed, "crm", () => {})], { settings });
    await change(outbox, "zoe");
    await deleteEvents(given);
    await using _relay = await given.relay(outbox);
    await waitFor(async () => (await given.rows()).length === 0, { what: "the row to be pruned" });
  },

  "rows beyond the first page are found": async (given) => {
    const targets = ({ user }: { user: string }) => upTo(user === "maxine" ? ERASURE_ROWS : 1).map(String);
    const crm = receiver(Changed, "crm", () => {}, { ordered: true, targets });
    const outbox = given.outbox([crm], { settings: { maxTargets: ERASURE_ROWS } });
    await change(outbox, "maxine");
    const eventId = await change(outbox, "zoe");
    await deleteEvents(given);
    await pruneEvents(outbox);
    assert.equal((await given.storage.findDeliveries({ eventId }))[0]!.status, "cancelled");
    const expired = { olderThan: { hours: 1 }, now: later({ hours: 2 }) };
    assert.deepEqual(await pruneEvents(outbox, expired), { events: 0, deliveries: 1 });
  },

  "erasing by id clears the rows that remain": async (given) => {
    const outbox = given.outbox([receiver(Changed, "crm", () => Promise.reject(new Error("zoe bounced")))]);
    const id = await change(outbox, "zoe");
    await deliverPending(outbox);
    await deleteEvents(given);
    const { events, deliveries, cancelled } = await erase(outbox, { eventIds: [id] });
    assert.deepEqual([events, deliveries, cancelled, await tracesOf(given, "zoe")], [0, 1, 1, []]);
  },
};

import assert from "node:assert/strict";
import {
  BrokerUnavailable,
  checkOutbox,
  consumer,
  deadDeliveries,
  deadMessages,
  deliverPending,
  failedDeliveries,
  handle,
  listDeliveries,
  listTargets,
  PermanentFailure,
  publish,
  receiveMessage,
  receiver,
  requeueDead,
  showEvent,
  showMessage,
  TopicUnavailable,
} from "../../../../mod.ts";
import { waitFor } from "../../../support/wait_for.ts";
import { message, OrderPlaced as Consumed } from "../../consuming/samples.ts";
import type { Cases, Given } from "../given.ts";
import { order, OrderPlaced } from "../samples.ts";
import { aboutTime } from "../timing.ts";
import { messageQueries } from "../../../../src/operations/messages/queries.ts";
import { inboxQueries } from "../../../../src/operations/messages/inbox_queries.ts";
import { attemptHistoryQueries } from "../../../../src/storage/sql/queries/attempt_history.ts";
import { heartbeatQueries } from "../../../../src/storage/sql/queries/heartbeats.ts";

const TEXT = "GET https://ann:hush@crm.example/a?key=hush failed";
const CLEANED = "GET https://crm.example/a?... failed";
const cause = new Error("postgres://ann:hush@db/shop is down");

/** A failed delivery, a dead one and a dead message. */
async function failEverywhere(given: Given) {
  const targets = () => ["acme"];
  const fail = (Class: typeof PermanentFailure | ErrorConstructor) => () => {
    throw new Class(TEXT, { cause });
  };
  const outbox = given.outbox([
    receiver(OrderPlaced, "failing", fail(Error), { targets }),
    receiver(OrderPlaced, "dying", fail(PermanentFailure), { targets }),
  ], { settings: { logErrorDetails: true } });
  const [id] = await given.fire(outbox, order());
  await deliverPending(outbox);
  const billing = consumer("billing", {
    outbox,
    handlers: { "order.placed": handle(Consumed, fail(PermanentFailure)) },
  });
  await receiveMessage(billing, message({ id: "m-1" }));
  return { outbox, id: id! };
}

export const storedSecretCases: Cases = {
  "are not stored or logged for a delivery or a message": async (given) => {
    const { id } = await failEverywhere(given);
    const [deliveries, dead] = [await given.rows(), await given.storage.queries(messageQueries).dead({ limit: 1 })];
    assert.deepEqual(
      [...deliveries.map(({ lastError }) => lastError), dead[0]!.error],
      ["Error", "PermanentFailure", "PermanentFailure"]
        .map((name) => `${name}: ${CLEANED}\nCaused by: Error: postgres://db/shop is down`),
    );
    const histories = [
      ...(await given.storage.queries(attemptHistoryQueries).ofEvent(id)).values(),
      (await given.storage.queries(inboxQueries).ofMessage("m-1")).map(({ error, failures }) => [error, failures]),
    ];
    assert.doesNotMatch(JSON.stringify(histories) + given.logs.everything, /hush/);
  },

  "stay out of a suspension's error, heartbeat, finding and log": aboutTime(async (given) => {
    const failures = {
      down: new BrokerUnavailable("down", TEXT, cause),
      full: new TopicUnavailable("full", "orders", TEXT),
    };
    const outbox = given.outbox(
      Object.entries(failures).map(([name, error]) =>
        publish({ name, send: () => Promise.reject(error) }, OrderPlaced)
      ),
    );
    await given.fire(outbox, order());
    await using _relay = await given.relay(outbox);
    const heartbeats = async () => JSON.stringify(await given.storage.queries(heartbeatQueries).read());
    await waitFor(async () => /outages\\":\[\{/.test(await heartbeats()), { what: "the outage in a heartbeat" });
    await waitFor(async () => (await given.rows()).every(({ lastError }) => lastError), { what: "both errors" });
    const errors = (await given.rows()).map(({ lastError }) => lastError!);
    assert.deepEqual(errors.map((error) => error.includes(CLEANED)), [true, true]);
    const findings = JSON.stringify(await checkOutbox(outbox));
    assert.doesNotMatch(errors.join() + await heartbeats() + findings + given.logs.everything, /hush/);
  }),

  "that an earlier release stored are not shown, and cannot be searched for": async (given) => {
    const { outbox, id } = await failEverywhere(given);
    const [group] = await deadDeliveries(outbox);
    const { database } = given;
    const stored = `PermanentFailure: ${TEXT}`;
    const error = { name: "Error", message: "", cause: { name: "Error", message: "amqp://ann:hush/hush@mq" } };
    const history = JSON.stringify([{
      sequence: 1,
      attempt: 1,
      outcome: "dead",
      at: 1,
      durationMs: 1,
      worker: "",
      error,
    }]);
    for (const table of ["deliveries", "inbox"]) {
      await database.query(`update ${database.table(table)} set last_error = '${stored}', failures = '${history}'`);
    }
    await database.query(`update ${database.table("dead_messages")} set error = '${stored}'`);
    const results = [
      await showEvent(outbox, id),
      await showMessage(outbox, "m-1"),
      await listDeliveries(outbox, { error: "crm.example" }),
      await listTargets(outbox),
      await deadDeliveries(outbox),
      await failedDeliveries(outbox),
      await deadMessages(outbox),
    ];
    for (const text of results.map((result) => JSON.stringify(result))) {
      assert.ok(text.includes(CLEANED) && !text.includes("hush"), text);
    }
    assert.deepEqual((await listDeliveries(outbox, { error: "ann:h" })).deliveries, []);
    assert.deepEqual(await requeueDead(outbox, { fingerprint: group!.fingerprint }), { requeued: 1 });
  },
};

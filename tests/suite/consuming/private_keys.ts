import assert from "node:assert/strict";
import { z } from "zod";
import {
  consumer,
  deadMessages,
  event,
  handle,
  PermanentFailure,
  receiveMessage,
  retryParked,
  unblockMessages,
} from "../../../mod.ts";
import { messagePayload } from "../../../src/operations/inspect/shown_payload.ts";
import { coreOf } from "../../../src/core.ts";
import { outboxStatus } from "../../../src/operations/monitor/status.ts";
import { privateEventsIn } from "../../../src/announcing/declarations.ts";
import { billing, type Cases, type Given, states } from "./given.ts";
import { message } from "./samples.ts";
import { applicationQueries } from "../../../src/storage/sql/queries/applications.ts";
import { messageQueries } from "../../../src/operations/messages/queries.ts";

const EMAIL = "ada@example.com";
const SignedUp = event("user.signed_up", {
  schema: z.object({ email: z.string(), step: z.int() }),
  private: ["email"],
});
const signUp = (step: number) => message({ topic: "users", key: `user-${EMAIL}`, payload: { email: EMAIL, step } });

/** A consumer of a service without an outbox. Its first step fails with `error`. */
function failingFirst(given: Given, error: Error, seen: number[] = []) {
  const users = handle(SignedUp, ({ step }) => step === 1 ? Promise.reject(error) : void seen.push(step));
  return billing(given, () => {}, { ordered: true, handlers: { users } });
}

export const privateKeyCases: Cases = {
  "a blocked key is masked where the consumer is unknown, and its mask unblocks it": async (given) => {
    const seen: number[] = [];
    const one = failingFirst(given, new Error(`GET https://crm.example/?token=s3cret failed for ${EMAIL}`), seen);
    for (const step of [1, 2]) await receiveMessage(one, signUp(step));
    const outbox = given.outbox([]);
    const status = await outboxStatus(outbox);
    assert.doesNotMatch(JSON.stringify(status), /ada@|s3cret/);
    const { key } = status.consumers![0]!.blocking[0]!;
    assert.match(key, /^\[private\]#key:billing\//);

    const result = await unblockMessages(outbox, { key });
    assert.deepEqual([result.unblocked, result.messages[0]!.key], [1, key]);
    await retryParked(one);
    assert.deepEqual(seen, [2]);
  },

  "a dead message's key is masked where the consumer is unknown": async (given) => {
    await receiveMessage(failingFirst(given, new PermanentFailure("a bug")), signUp(1));
    const listed = JSON.stringify(await deadMessages(given.outbox([])));
    assert.doesNotMatch(listed, /ada@/);
    assert.match(listed, /\[private\]#key:billing\//);
  },

  "a consumer records its private fields before it stores its first message": async (given) => {
    let recorded: unknown;
    const users = handle(SignedUp, async () => {
      recorded = privateEventsIn(
        await given.storage.queries(applicationQueries).declarations(),
      );
    });
    await receiveMessage(billing(given, () => {}, { site: "outside", handlers: { users } }), signUp(1));
    assert.deepEqual(recorded, [{ app: "app", name: "user.signed_up", topics: ["users"], paths: ["email"] }]);
  },

  "a message is not stored while its consumer cannot record its private fields": async (given) => {
    let isDown = true;
    const declare: ReturnType<typeof applicationQueries>["declare"] = (...args) =>
      isDown
        ? Promise.reject(new Error("connection lost"))
        : given.storage.queries(applicationQueries).declare(...args);
    const storage = given.changedQueries(applicationQueries, { declare });
    const users = handle(SignedUp, () => Promise.reject(new PermanentFailure("a bug")));
    const one = billing(given, () => {}, { storage, handlers: { users } });
    await assert.rejects(receiveMessage(one, signUp(1)), /connection lost/);
    assert.deepEqual(await states(given), []);

    isDown = false;
    assert.equal(await receiveMessage(one, signUp(1)), "dead");
    assert.match(JSON.stringify(await deadMessages(given.outbox([]))), /"user-\[private\]#key:billing\//);
  },

  "an outbox shows the payload of a listed consumer's dead message, without its private fields": async (given) => {
    const users = handle(SignedUp, () => Promise.reject(new PermanentFailure("a bug")));
    const crm = consumer("crm", { handlers: { users } });
    const outbox = given.outbox([], { consumers: [crm] });
    await receiveMessage(crm, signUp(1), { outbox });
    const [dead] = await given.storage.queries(messageQueries).dead({ limit: 1 });
    const content = await given.storage.queries(messageQueries).deadContent(dead!.id);
    const shown = messagePayload(coreOf(outbox, "test"), { ...dead!, ...content! });
    assert.deepEqual(shown, { value: { email: "[private]", step: 1 } });
  },
};

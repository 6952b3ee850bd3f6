import assert from "node:assert/strict";
import {
  consumer,
  deliverPending,
  event,
  handle,
  PermanentFailure,
  receiveMessage,
  receiver,
  replayMessages,
  retryParked,
  showEvent,
  showMessage,
} from "../../../../mod.ts";
import { message } from "../../consuming/samples.ts";
import type { Cases } from "../given.ts";

const Joined = event<{ email: string; plan: string }>("user.joined", { private: ["email"] });
const payload = { email: "someone@example.com", plan: "gold" };
const settings = { logErrorDetails: true };
const MASKED = "PermanentFailure: gold user [private] bounced\nCaused by: Error: RCPT TO:<[private]>";

function bounce({ email, plan }: typeof payload): never {
  throw new PermanentFailure(`${plan} user ${email} bounced`, { cause: new Error(`RCPT TO:<${email.toUpperCase()}>`) });
}

export const privateErrorCases: Cases = {
  "are masked in a delivery's error, history and log, but not for onFailure": async (given) => {
    const hooked: string[] = [];
    const outbox = given.outbox([
      receiver(Joined, "plain", bounce, { onFailure: ({ error }) => void hooked.push(error) }),
      receiver(Joined, "writing", async (user, ctx) => void await ctx.transaction().then(() => bounce(user))),
    ], { settings });
    const [id] = await given.fire(outbox, Joined(payload));
    await deliverPending(outbox);
    const { deliveries } = (await showEvent(outbox, id!))!;
    assert.deepEqual(deliveries.map(({ lastError }) => lastError), [MASKED, MASKED]);
    assert.equal(deliveries[0]!.failures![0]!.error.cause!.message, "RCPT TO:<[private]>");
    assert.doesNotMatch(JSON.stringify(deliveries) + given.logs.everything, /someone@/i);
    assert.match(given.logs.everything, /gold user \[private\] bounced/);
    assert.match(hooked.join(), /gold user someone@example.com bounced/);
  },

  "of every member are masked in a batch's error": async (given) => {
    const outbox = given.outbox([
      receiver(Joined, "import", (batch) => {
        throw new Error(`rejected ${batch.map(({ email }) => email).join(" and ")}`);
      }, { batch: { max: 2 } }),
    ]);
    await given.fire(outbox, Joined(payload), Joined({ ...payload, email: "other@example.com" }));
    await deliverPending(outbox);
    const errors = (await given.storage.findDeliveries({})).map(({ lastError }) => lastError);
    assert.deepEqual(errors, Array(2).fill("Error: rejected [private] and [private]"));
  },

  "are masked in a consumer's error, on arrival and on a retry, but not for onDead": async (given) => {
    const hooked: string[] = [];
    const outbox = given.outbox([], { settings });
    const mailer = consumer("mailer", {
      outbox,
      handlers: { users: handle(Joined, bounce) },
      onDead: ({ error }) => void hooked.push(error),
    });
    assert.equal(await receiveMessage(mailer, message({ id: "m-1", topic: "users", payload })), "dead");
    await replayMessages(outbox, { consumers: ["mailer"] });
    await retryParked(mailer);
    const [shown] = await showMessage(outbox, "m-1");
    assert.deepEqual([shown!.lastError, shown!.failures.length], [MASKED, 2]);
    assert.doesNotMatch(JSON.stringify(shown) + given.logs.everything, /someone@/i);
    assert.match(given.logs.everything, /gold user \[private\] bounced/);
    assert.deepEqual(hooked.map((error) => error.includes(payload.email)), [true, true]);
  },
};

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { deliverPending, event, fireAll, PermanentFailure, publish, runConsumer, showMessage } from "../../mod.ts";
import { listMessages } from "../../src/operations/messages/list_messages.ts";
import { crmOf, EMAIL } from "../suite/dashboard/consumer_fixture.ts";
import { openForm, openShop } from "../suite/dashboard/fixture.ts";
import { waitFor } from "../support/wait_for.ts";
import { NatsFixture } from "./nats/fixture.ts";

const Published = event<{ user: string; step: string; email: string }>("user.changed", { key: ({ user }) => user });
const DOWN = new Error("the CRM is down");

/** One service publishes to NATS. Another, with its own database, runs the ordered consumer `crm`. */
async function openServices() {
  await using cleanup = new AsyncDisposableStack();
  const nats = cleanup.use(new NatsFixture());
  const publisher = cleanup.use(await openShop("libsql", [publish(nats.broker, Published, { topic: "users" })]));
  const service = cleanup.use(await openShop("postgres", []));
  const { crm, errors, handled } = crmOf(service.outbox);
  const stop = new AbortController();
  const ready = Promise.withResolvers<void>();
  const running = runConsumer(crm, await nats.subscription(), { signal: stop.signal, onReady: ready.resolve });
  cleanup.defer(async () => {
    stop.abort();
    await running;
  });
  await Promise.race([ready.promise, running]);
  const opened = cleanup.move();

  return {
    read: service.read,
    errors,
    /** Publishes a user's steps, and returns their message ids once the consumer has stored each in this state. */
    async publish(user: string, states: Readonly<Record<string, string>>): Promise<string[]> {
      const events = Object.keys(states).map((step) => Published({ user, step, email: EMAIL }));
      const ids = await fireAll(publisher.outbox, events) as string[];
      await deliverPending(publisher.outbox);
      for (const [index, state] of Object.values(states).entries()) {
        await waitFor(async () => (await showMessage(service.outbox, ids[index]!))[0]?.state === state, {
          what: `message ${index} to be ${state}`,
        });
      }
      return ids;
    },
    confirm: async (query: string) => await (await openForm(service.outbox, query))(),
    /** Waits until only this many messages are unprocessed, and returns the steps that were handled. */
    async handledWhenLeft(count: number): Promise<string[]> {
      await waitFor(async () => (await listMessages(service.outbox)).messages.length === count, {
        what: `${count} unprocessed messages`,
      });
      return handled;
    },
    [Symbol.asyncDispose]: () => opened.disposeAsync(),
  };
}

describe("the dashboard of a consumer that runs on NATS", () => {
  it("shows a parked message and retries it, and the key's messages follow in order", async () => {
    await using services = await openServices();
    services.errors.set("first", DOWN);
    const [id] = await services.publish("ann", { first: "parked", second: "waiting", third: "waiting" });
    const page = await services.read(`message&id=${id}`);
    assert.match(page, /blocks the key ann \. 2 later messages .* the CRM is down .* Payload .*first.*\[private]/);
    assert.doesNotMatch(page, /ada@/);

    services.errors.clear();
    assert.match(await services.confirm(`retryMessages&consumer=crm&message=${id}`), /Brought forward 1 message\./);
    assert.deepEqual(await services.handledWhenLeft(0), ["first", "second", "third"]);
  });

  it("unblocks one key, and discards the message that blocks another", async () => {
    await using services = await openServices();
    services.errors.set("ann 1", DOWN).set("bob 1", DOWN);
    const [ann] = await services.publish("ann", { "ann 1": "parked", "ann 2": "waiting" });
    const [bob] = await services.publish("bob", { "bob 1": "parked", "bob 2": "waiting" });
    assert.match(await services.read("overview"), /crm has 2 blocked keys: ann , bob \./);

    services.errors.clear();
    await services.confirm(`unblockMessages&consumer=crm&message=${ann}`);
    assert.deepEqual(await services.handledWhenLeft(3), ["ann 2"]);
    await services.confirm(`discardOwed&consumer=crm&message=${bob}`);
    assert.deepEqual(await services.handledWhenLeft(1), ["ann 2", "bob 2"]);
    assert.match(await services.read(`message&id=${ann}`), /crm Parked/);
  });

  it("requeues one dead message, and discards another", async () => {
    await using services = await openServices();
    for (const step of ["kept", "dropped"]) services.errors.set(step, new PermanentFailure(step));
    await services.publish("ann", { kept: "dead", dropped: "dead" });

    services.errors.clear();
    assert.match(await services.confirm("discard&consumer=crm&error=dropped"), /Discarded 1 message\./);
    assert.match(await services.confirm("replay&consumer=crm"), /Requeued 1 message\./);
    assert.deepEqual(await services.handledWhenLeft(0), ["kept"]);
  });
});

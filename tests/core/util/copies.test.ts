import assert from "node:assert/strict";
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { fileURLToPath, pathToFileURL } from "node:url";
import { createClient } from "@libsql/client";
import * as own from "../../../mod.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";

// Inside the repository, so that the copy finds its dependencies.
const root = fileURLToPath(new URL("../../../", import.meta.url));
const folder = mkdtempSync(join(root, "tests/.examples-"));
for (const part of ["mod.ts", "src"]) cpSync(join(root, part), join(folder, part), { recursive: true });
const other: typeof own = await import(pathToFileURL(join(folder, "mod.ts")).href)
  .finally(() => rmSync(folder, { recursive: true }));

const Sent = own.event<{ id: number }>("parcel.sent");
const outboxWith = (...receivers: own.Receiver[]) =>
  own.createOutbox({ storage: libsqlStorage(createClient({ url: ":memory:" })), receivers });
const send = (outbox: own.Outbox) => outbox.transaction((tx) => own.fire(tx, Sent({ id: 1 })));

it("applies another copy's attribution and suppression", async () => {
  const actors: unknown[] = [];
  await using outbox = outboxWith(own.receiver(Sent, "mail", (_, ctx) => void actors.push(ctx.actor)));
  await other.suppressed({ reason: "import" }, () => send(outbox));
  await other.attributed({ actor: "user:1" }, () => send(outbox));
  await own.deliverPending(outbox);
  assert.deepEqual(actors, ["user:1"]);
});

it("does not retry another copy's PermanentFailure", async () => {
  await using outbox = outboxWith(own.receiver(Sent, "mail", () => Promise.reject(new other.PermanentFailure("no"))));
  await send(outbox);
  assert.deepEqual(await own.deliverPending(outbox), { dead: 1 });
});

it("recognises every exported error class of another copy", () => {
  const classes = (library: object) => Object.values(library).filter((value) => value.prototype instanceof Error);
  assert.ok(classes(own).includes(own.RetryAfter));
  const unshared = classes(own).filter((errorClass, index) =>
    !(Object.create(classes(other)[index].prototype) instanceof errorClass)
  );
  assert.deepEqual(unshared.map(({ name }) => name), [], "Pass it to shareErrorClasses()");
});

it("treats either copy's TopicUnavailable as a BrokerUnavailable that suspends only its topic", async () => {
  for (const { TopicUnavailable, BrokerUnavailable } of [own, other]) {
    const full = new TopicUnavailable("depot", "full", "its queue is full");
    assert.deepEqual([full instanceof own.BrokerUnavailable, full instanceof own.TopicUnavailable], [true, true]);
    assert.equal(new BrokerUnavailable("depot", "it is down") instanceof own.TopicUnavailable, false);
    const broker: own.Broker = {
      name: "depot",
      send: ({ topic }) => topic === "full" ? Promise.reject(full) : Promise.resolve(),
    };
    const topic = ({ payload }: own.PublishedEvent) => Object(payload).id === 0 ? "full" : "free";
    await using outbox = outboxWith(own.publish(broker, Sent, { topic, batch: 1 }));
    await outbox.transaction((tx) => own.fireAll(tx, [0, 1, 2].map((id) => Sent({ id }))));
    assert.equal((await own.deliverPending(outbox)).succeeded, 2);
  }
});

it("keeps subclasses and lookalikes apart", () => {
  class Declined extends own.PermanentFailure {}
  assert.ok(new Declined() instanceof other.PermanentFailure);
  assert.ok(new Declined() instanceof Declined);
  assert.equal(new own.PermanentFailure() instanceof Declined, false);
  const lookalike = Object.assign(new Error(), { name: "PermanentFailure" });
  for (const value of [lookalike, new other.RetryAfter({ seconds: 1 }), null, "text"] as unknown[]) {
    assert.equal(value instanceof own.PermanentFailure, false);
  }
});

it("names the other copy when it rejects an outbox, transaction or declaration", async () => {
  await using outbox = outboxWith();
  const named = /another copy of @owed\/outbox/;
  await assert.rejects(outbox.transaction((tx) => other.fire(tx, Sent({ id: 1 }))), named);
  await assert.rejects(async () => await other.deliverPending(outbox), named);
  assert.throws(() => other.receiver(Sent, "mail", () => {}), named);
  assert.throws(() => other.handle(Sent, () => {}), named);
  assert.throws(() => outboxWith(other.receiver(other.anyEvent, "audit", () => {})), named);
  await assert.rejects(own.fire({} as never, Sent({ id: 1 })), (error: Error) => !named.test(error.message));
});

it("names bundlers and hot reloads when the library or an event's module was evaluated twice", async () => {
  await using outbox = outboxWith(own.receiver(Sent, "mail", () => {}));
  const advice = /hot reload or a bundler.*only the database client on globalThis/;
  await assert.rejects(outbox.transaction((tx) => other.fire(tx, Sent({ id: 1 }))), advice);
  await assert.rejects(outbox.transaction((tx) => own.fire(tx, own.event<number>(Sent.name)(1))), advice);
  await assert.rejects(
    outbox.transaction((tx) => own.fire(tx, own.event<number>("parcel.lost")(1))),
    /list all of its receivers here.*Only if no process has a receiver for it, add it to events beside the other receivers$/,
  );
});

import assert from "node:assert/strict";
import { it } from "node:test";
import { consumer, deadDeliveries, event, handle, receiveMessage, receiver, retryParked } from "../../../mod.ts";
import { drainOutbox } from "../../../src/passes/drain_outbox.ts";
import { explainFrozenPayload } from "../../../src/retry/frozen_payload.ts";
import { ManualClock } from "../../../src/testing/mod.ts";
import { thisRuntime } from "../../support/processes.ts";
import { fired, messageOf, opened } from "../testing/given.ts";

type Tags = { tags: string[]; name?: string; note?: string };
const Tagged = event<Tags>("user.tagged");
const TAGS: Tags = Object.freeze({ tags: Object.freeze(["b", "a"]) as string[], name: "Ann" });
const EXPLAINED = /^TypeError: .+\nIf this code changes the payload, use a copy.+the payload is frozen\.$/;
const sort = ({ tags }: Tags): string[] => tags.sort();

function thrownBy(write: () => unknown): Error {
  try {
    write();
  } catch (error) {
    return error as Error;
  }
  assert.fail(`${write} did not throw`);
}

it("explains each kind of write once, on the same error and below its first line", () => {
  const writes = [
    () => TAGS.tags.sort(),
    () => TAGS.tags.push("c"),
    () => TAGS.tags.pop(),
    () => TAGS.tags.length = 0,
    () => TAGS.name = "Bo",
    () => TAGS.note = "new",
    () => delete TAGS.name,
    () => Object.defineProperty(TAGS, "name", { value: "Bo" }),
    () => Object.defineProperty(TAGS, "note", { value: "new" }),
  ];
  for (const error of writes.map(thrownBy)) {
    const { message } = error;
    assert.equal(explainFrozenPayload(explainFrozenPayload(error, TAGS), TAGS), error);
    assert.match(String(error), EXPLAINED);
    assert.match(error.stack!, /payload is frozen/);
    assert.equal(error.message.split("\n")[0], message);
  }
});

it("leaves alone an error that the payload cannot have caused, or that cannot be changed", () => {
  const cases: [Error, unknown][] = [
    [new TypeError("fetch failed"), TAGS],
    [thrownBy(() => sort(TAGS)), "not an object"],
    [Object.freeze(thrownBy(() => sort(TAGS))), TAGS],
  ];
  // Only V8 names the property.
  if (thisRuntime !== "bun") cases.push([thrownBy(() => Object.assign(Object.freeze({ port: 1 }), { port: 2 })), TAGS]);
  for (const [error, payload] of cases) assert.doesNotMatch(String(explainFrozenPayload(error, payload)), /frozen/);
});

it("stores the explanation for durable and batch receivers", async () => {
  await using outbox = opened([
    receiver(Tagged, "sync", sort),
    receiver(Tagged, "async", (payload) => Promise.resolve(payload).then(sort)),
    receiver(Tagged, "batch", (all) => all.map(sort), { batch: {} }),
    receiver(Tagged, "fail", (all, ctx) => ctx.fail(0, thrownBy(() => all.map(sort))), { batch: {} }),
  ]);
  await fired(outbox, Tagged(TAGS));
  await drainOutbox(outbox);
  const dead = await deadDeliveries(outbox);
  assert.equal(dead.length, 4);
  for (const { example } of dead) assert.match(example.error!, EXPLAINED);
});

it("explains it to the caller of fire, for an inline receiver, targets, due and key", async () => {
  const due = (payload: Tags) => ({ seconds: sort(payload).length });
  for (const options of [{ mode: "inline" }, { targets: sort }, { due }] as const) {
    await using outbox = opened([receiver(Tagged, "sorts", sort, options)]);
    await assert.rejects(fired(outbox, Tagged(TAGS)), EXPLAINED);
  }
  const Keyed = event<Tags>("user.keyed", { key: (payload) => sort(payload).join() });
  await using outbox = opened([], { events: [Keyed] });
  await assert.rejects(fired(outbox, Keyed(TAGS)), EXPLAINED);
});

it("explains it for a consumer's handler and rank, on arrival and on a retry", async () => {
  const rank = ({ payload }: { payload: unknown }): number => sort(payload as Tags).length;
  for (const options of [{}, { site: "outside" }, { rank }] as const) {
    for (const maxAttempts of [1, 2]) {
      const clock = new ManualClock();
      await using outbox = opened([], { clock });
      let stored = "";
      const handlers = { tags: handle(Tagged, sort) };
      const tags = consumer("tags", {
        outbox,
        handlers,
        retry: { maxAttempts },
        onDead: ({ error }) => stored = error,
        ...options,
      });
      await receiveMessage(tags, messageOf("tags", TAGS));
      clock.advance({ hours: 1 });
      await retryParked(tags);
      assert.match(stored, EXPLAINED);
    }
  }
});

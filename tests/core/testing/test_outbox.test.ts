import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as testing from "../../../src/testing/mod.ts";
import { fired, onOrder, opened, order, OrderPlaced } from "./given.ts";

const { assertFired, drainOutbox } = testing;

describe("testOutbox", () => {
  it("is migrated and isolated", async () => {
    await using one = opened([onOrder("mail")]);
    await using other = opened([onOrder("mail")]);
    await fired(one, order());
    await assertFired(one, OrderPlaced, { times: 1 });
    await assertFired(other, OrderPlaced, { times: 0 });
    assert.deepEqual(await drainOutbox(one), { succeeded: 1 });
  });

  it("accepts and validates the options of createOutbox", async () => {
    assert.throws(() => opened([onOrder("mail"), onOrder("mail")]), /two receivers have the key "mail"/);
    assert.throws(() => opened([], { reciever: [] } as never), /unknown option "reciever"/);
    await using outbox = opened([onOrder("mail", () => Promise.reject(new Error("no")))], {
      settings: { maxAttempts: 2 },
    });
    await fired(outbox, order());
    assert.deepEqual(await drainOutbox(outbox), { failed: 1, dead: 1 });
  });

  it("drains without waiting for a poll", async () => {
    await using outbox = opened([onOrder("mail"), onOrder("stock")], { settings: { poll: { hours: 1 } } });
    await fired(outbox, order());
    assert.deepEqual(await drainOutbox(outbox), { succeeded: 2 });
  });
});

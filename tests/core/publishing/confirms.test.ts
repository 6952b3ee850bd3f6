import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { BrokerUnavailable, TopicUnavailable } from "../../../mod.ts";
import { allConfirmed } from "../../../src/publishing/also_as.ts";
import { turn } from "../../support/wait_for.ts";

describe("the confirms of several messages", () => {
  it("are all awaited", async () => {
    const confirmed = [Promise.resolve(), Promise.resolve(), Promise.resolve()];
    for (const index of confirmed.keys()) {
      const late = Promise.withResolvers<void>();
      let isOver = false;
      const all = allConfirmed(confirmed.with(index, late.promise)).then(() => isOver = true);
      await turn();
      assert.equal(isOver, false, `Confirm ${index} was not awaited`);
      late.resolve();
      await all;
    }
  });

  it("fail together if one fails", async () => {
    const failed = Promise.reject(new Error("refused"));
    await assert.rejects(allConfirmed([Promise.resolve(), failed, Promise.resolve()]), /refused/);
  });

  it("report an unavailable broker as an outage", async () => {
    const away = new BrokerUnavailable("a broker", "it is away");
    await assert.rejects(allConfirmed([Promise.reject(new Error("refused")), Promise.reject(away)]), away);
    const full = new TopicUnavailable("a broker", "orders", "it is full");
    await assert.rejects(allConfirmed([Promise.reject(full), Promise.reject(away)]), away);
  });
});

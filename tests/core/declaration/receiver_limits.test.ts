import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { event, receiver, type ReceiverOptions } from "../../../mod.ts";

const Happened = event("limits.happened");
const per = { seconds: 1 };
const notCounts = [0, -1, 1.5, "2", null, NaN, Infinity];
const invalid = {
  concurrency: [...notCounts, 1001],
  globalConcurrency: [...notCounts, 1001],
  rateLimit: [
    ...[null, 5, "10/s", {}, { max: 1 }, { per }, { max: 1, per, burst: 2 }],
    ...notCounts.map((max) => ({ max, per })),
    ...[1000, null, { seconds: 0 }].map((per) => ({ max: 1, per })),
  ],
};
const declare = (options: unknown) => () => receiver(Happened, "crm", () => {}, options as ReceiverOptions);

describe("receiver limits", () => {
  for (const [option, values] of Object.entries(invalid)) {
    it(`reject an invalid ${option}, naming it and the receiver`, () => {
      for (const value of values) assert.throws(declare({ [option]: value }), new RegExp(`(?=.*"crm").*${option}`));
    });

    it(`reject an invalid perTarget.${option}`, () => {
      for (const value of values) {
        assert.throws(
          declare({ targets: () => [], perTarget: { [option]: value } }),
          new RegExp(`perTarget.${option}`),
        );
      }
    });
  }

  it("reject unsupported combinations", () => {
    assert.throws(declare({ perTarget: { concurrency: 1 } }), /perTarget requires targets/);
    for (const perTarget of [2, null, { limit: 2 }]) {
      assert.throws(declare({ targets: () => [], perTarget }), /perTarget/);
    }
    assert.throws(declare({ globalConcurrency: 1, batch: { max: 5 } }), /cannot be combined with batch/);
    assert.throws(declare({ concurrency: 1, mode: "inline" }), /requires mode "durable"/);
  });
});

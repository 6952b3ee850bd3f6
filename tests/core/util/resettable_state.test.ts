import assert from "node:assert/strict";
import { it } from "node:test";
import { resetState, resetWithOutbox, stateOf } from "../../../src/util/resettable_state.ts";

it("a reset discards the state of an outbox and its consumers, but not of an object that only refers to it", () => {
  const [outbox, consumer] = [{}, {}];
  const owners = [outbox, consumer, { core: outbox }, { core: true }];
  const create = (): string[] => [];
  resetWithOutbox(consumer, outbox);
  for (const owner of owners) stateOf(owner, create).push("seen");
  resetState(outbox);
  assert.deepEqual(owners.map((owner) => stateOf(owner, create)), [[], [], ["seen"], ["seen"]]);
});

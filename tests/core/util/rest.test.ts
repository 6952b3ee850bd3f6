import assert from "node:assert/strict";
import { it } from "node:test";
import { Rest } from "../../../src/util/rest.ts";

it("a rest is proportional to the query's time, within its bounds, and follows no fast query", async () => {
  let now = 0;
  const rest = new Rest({ monotonic: () => now }, { ratio: 10, minMs: 100, maxMs: 1000, slowMs: 2 });
  assert.ok(rest.isOver);
  const rests: number[] = [];
  for (const tookMs of [1, 2, 30, 500]) {
    await rest.after(() => Promise.resolve(now += tookMs));
    rests.push(rest.leftMs);
  }
  assert.deepEqual(rests, [0, 100, 300, 1000]);
  now += 999;
  assert.ok(!rest.isOver);
  now++;
  assert.ok(rest.isOver);
});

it("a rest lasts while the query runs, follows a failure, and can be ended", async () => {
  const rest = new Rest({ monotonic: () => 0 }, { ratio: 10, minMs: 100 });
  const failing = rest.after(() => Promise.reject(new Error("down")));
  assert.equal(rest.leftMs, Infinity);
  await assert.rejects(failing, /down/);
  assert.equal(rest.leftMs, 100);
  rest.end();
  assert.ok(rest.isOver);
});

import assert from "node:assert/strict";
import { it } from "node:test";
import { Cooldown } from "../../../src/util/cooldown.ts";

it("a cooldown is proportional to the query's time, within its bounds, and follows no fast query", async () => {
  let now = 0;
  const cooldown = new Cooldown({ monotonic: () => now }, { ratio: 10, minMs: 100, maxMs: 1000, slowMs: 2 });
  assert.ok(cooldown.isOver);
  const cooldowns: number[] = [];
  for (const tookMs of [1, 2, 30, 500]) {
    await cooldown.run(() => Promise.resolve(now += tookMs));
    cooldowns.push(cooldown.leftMs);
  }
  assert.deepEqual(cooldowns, [0, 100, 300, 1000]);
  now += 999;
  assert.ok(!cooldown.isOver);
  now++;
  assert.ok(cooldown.isOver);
});

it("a cooldown lasts while the query runs, follows a failure, and can be ended", async () => {
  const cooldown = new Cooldown({ monotonic: () => 0 }, { ratio: 10, minMs: 100 });
  const failing = cooldown.run(() => Promise.reject(new Error("down")));
  assert.equal(cooldown.leftMs, Infinity);
  await assert.rejects(failing, /down/);
  assert.equal(cooldown.leftMs, 100);
  cooldown.end();
  assert.ok(cooldown.isOver);
});

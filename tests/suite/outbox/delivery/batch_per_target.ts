/** With `perTarget.concurrency`, a batch holds the deliveries of only one target. */
import assert from "node:assert/strict";
import { event, receiver, runRelay } from "../../../../mod.ts";
import { takeTime } from "../../../support/wait_for.ts";
import { type Cases, upTo } from "../given.ts";
import { aboutTime, each } from "../timing.ts";

const Changed = event<object>("price.changed");
const Mailed = event<object>("mail.queued");

function syncToTenShops(sizes: number[], tookMs: number) {
  return receiver(Changed, "sync", async (batch) => {
    await takeTime(tookMs);
    sizes.push(batch.length);
  }, { batch: { max: 10 }, perTarget: { concurrency: 4 }, targets: () => upTo(10).map((n) => `shop ${n}`) });
}

export const batchPerTargetCases: Cases = each(aboutTime, {
  "relays with one slot claim whole batches": async (given) => {
    const sizes: number[] = [];
    const open = () => given.outbox([syncToTenShops(sizes, 300)]);
    await given.fire(open(), ...upTo(10).map(() => Changed({})));
    await using _first = await given.relay(open(), { concurrency: 1 });
    await using _second = await given.relay(open(), { concurrency: 1 });
    await takeTime(5_000);
    assert.deepEqual(sizes, Array(10).fill(10));
  },

  "batches get a turn at the only slot beside another receiver's backlog": async (given) => {
    const sizes: number[] = [];
    const outbox = given.outbox([receiver(Mailed, "mail", () => takeTime(20)), syncToTenShops(sizes, 150)]);
    await given.fire(outbox, Changed({}), ...upTo(500).map(() => Mailed({})));
    await using _ = await given.relay(outbox, { concurrency: 1 });
    await takeTime(6_000);
    assert.equal(sizes.length, 10);
  },

  "a relay's single pass serves more targets than it has slots": async (given) => {
    const sizes: number[] = [];
    const outbox = given.outbox([syncToTenShops(sizes, 1)]);
    await given.fire(outbox, Changed({}));
    await runRelay(outbox, { concurrency: 1, passes: 1 });
    assert.equal(sizes.length, 10);
  },
});

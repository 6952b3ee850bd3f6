import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { BatchContext } from "../../../../src/declaration/batch.ts";
import type { Attempt } from "../../../../src/delivery/attempt/attempt.ts";
import { OpenBatches } from "../../../../src/delivery/executor/open_batches.ts";
import type { CancellationCheck } from "../../../../src/delivery/attempt/cancellation_check.ts";
import { AttemptTimeouts } from "../../../../src/delivery/executor/attempt_timeouts.ts";
import { callHandler } from "../../../../src/delivery/executor/call_handler.ts";
import { WriteProbe } from "../../../../src/delivery/attempt/write_probe.ts";
import { commit } from "../../../../src/delivery/completer/commit.ts";
import { LeaseLost } from "../../../../src/errors.ts";
import type { Acknowledgement } from "../../../../src/storage/contract/backend.ts";
import { attemptOf, contextOf, coreOf } from "../given.ts";
import { VirtualTime } from "../../../support/virtual_time.ts";

const silence = () => new Promise<never>(() => {});

const batching = { batch: { max: 3 } } as object;

/** Slots for batches of three, and attempts to fill them. */
function given(
  handler: (payloads: unknown[], ctx: BatchContext) => unknown = () => {},
  acknowledgement: Promise<Acknowledgement> = silence(),
) {
  let opened = 0;
  const core = coreOf(
    {
      capabilities: { singleWriter: false, maxConcurrency: 10 },
      acknowledgeAll: () => {
        opened++;
        return acknowledgement;
      },
    },
    { timeout: null },
    batching,
  );
  core.registry.replace("stock.reserve", handler as never);
  const cancellations = { checkAll: () => {} } as unknown as CancellationCheck;
  const batches = new OpenBatches(new AttemptTimeouts(), cancellations, new Map(), () => Promise.resolve());
  const start = (id: number): Attempt => {
    const { attempt } = attemptOf(core, id);
    batches.join(attempt);
    return attempt;
  };
  /** Takes an attempt to its receiver. */
  const follow = (attempt: Attempt) => {
    contextOf(core, attempt);
    callHandler(attempt);
    return attempt.ended;
  };
  return { core, batches, start, follow, opened: () => opened };
}

describe("a batch", () => {
  it("that lost a claim opens no transaction and releases the rest", async () => {
    const { batches, start, follow, opened } = given(async (_, ctx) => {
      attempts[1]!.interrupt({ kind: "lost", reason: new LeaseLost("stock.reserve", "2") });
      await ctx.transaction();
    });
    const attempts = [1, 2, 3].map(start);
    batches.close();
    await Promise.all(attempts.map(follow));
    assert.deepEqual(attempts.map(({ outcome }) => outcome!.kind), ["released", "lost", "released"]);
    assert.equal(opened(), 0);
  });

  it("times out a hung commit and records no outcome", async () => {
    using time = new VirtualTime();
    let abandoned = 0;
    const silent = { finishAll: silence, abandon: () => Promise.resolve(void abandoned++), tx: { doom: silence } };
    const { core, batches, start, follow } = given(
      (_, ctx) => ctx.transaction(),
      Promise.resolve(silent as unknown as Acknowledgement),
    );
    const attempts = [1, 2, 3].map(start);
    batches.close();
    await Promise.all(attempts.map(follow));
    const concluding = Promise.all(attempts.map((attempt) => commit(core, attempt, new WriteProbe(core.storage))));
    await time.pass(40_000);
    await concluding;
    assert.deepEqual(attempts.map(({ outcome }) => outcome!.kind), Array(3).fill("unrecorded"));
    assert.deepEqual([abandoned, time.timers], [1, 0]);
  });

  it("holds one slot until its last delivery finishes", () => {
    const { core, batches, start } = given();
    const attempts = [1, 2, 3].map(start);
    assert.equal(batches.hasRoomFor(attemptOf(core, 4).attempt), false);
    assert.deepEqual(attempts.map((attempt) => attempt.batch!.leave(attempt)), [false, false, true]);
  });

  it("accepts no deliveries once all members have left", () => {
    const { start } = given();
    const first = start(1);
    first.batch!.leave(first);
    assert.notEqual(start(2).batch, first.batch);
  });

  it("waits only for deliveries that can still reach the handler", async () => {
    const sizes: number[] = [];
    const { batches, start, follow } = given((payloads) => sizes.push(payloads.length));
    const [first, second, third] = [1, 2, 3].map(start) as [Attempt, Attempt, Attempt];
    batches.close();
    const running = [follow(first)];
    assert.deepEqual(sizes, []);
    second.batch!.leave(second);
    running.push(follow(third));
    await Promise.all(running);
    assert.deepEqual(sizes, [2]);
  });
});

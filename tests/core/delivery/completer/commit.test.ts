import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { DurableContext } from "../../../../src/delivery/executor/context.ts";
import { WriteProbe } from "../../../../src/delivery/attempt/write_probe.ts";
import { commit } from "../../../../src/delivery/completer/commit.ts";
import type { Acknowledgement, Backend } from "../../../../src/storage/contract/backend.ts";
import { errorType } from "../../../../src/util/error_type.ts";
import { attemptOf, contextOf, coreOf } from "../given.ts";
import { turn } from "../../../support/wait_for.ts";
import { VirtualTime } from "../../../support/virtual_time.ts";

const silence = () => new Promise<never>(() => {});

/** An attempt that has requested its transaction, on a stub storage. */
function asked(verbs: Partial<Backend>) {
  const capabilities = { singleWriter: false, maxConcurrency: 10 };
  const core = coreOf({ capabilities, ...verbs });
  const { attempt } = attemptOf(core, 1);
  const context = contextOf(core, attempt);
  const opened = context.transaction();
  opened.catch(() => {});
  return { core, attempt, opened };
}

/** An attempt whose connection hangs once the transaction is open. */
function silent() {
  let abandoned = 0;
  const acknowledgement = {
    tx: { doom: silence },
    finish: silence,
    abandon: () => {
      abandoned++;
      return silence();
    },
  } as unknown as Acknowledgement;
  return { ...asked({ acknowledge: () => Promise.resolve(acknowledgement) }), abandoned: () => abandoned };
}

describe("the end of an attempt", () => {
  it("times out a hung commit and records no outcome", async () => {
    using time = new VirtualTime();
    const { core, attempt, opened, abandoned } = silent();
    await opened;
    attempt.end({ kind: "succeeded" });
    let concluded = false;
    void commit(core, attempt, new WriteProbe(core.storage))!.then(() => concluded = true);
    await time.pass(39_000);
    assert.equal(concluded, false);
    await time.pass(1000);
    assert.equal(concluded, true);
    assert.ok(attempt.outcome?.kind === "unrecorded");
    assert.equal(errorType(attempt.outcome.error), "Error (no reply)");
    assert.deepEqual([attempt.settlement, attempt.answer, abandoned()], [null, undefined, 1]);
    assert.equal(time.timers, 0);
  });

  it("times out a statement that the receiver left running", async () => {
    using time = new VirtualTime();
    const { core, attempt, opened } = silent();
    await opened;
    void (attempt.context as DurableContext).fireIn(silence);
    attempt.end({ kind: "succeeded" });
    const concluding = commit(core, attempt, new WriteProbe(core.storage));
    await time.pass(40_000);
    await concluding;
    assert.equal(attempt.outcome!.kind, "unrecorded");
  });

  it("is not a failure if it timed out waiting for its transaction", async () => {
    using _time = new VirtualTime();
    const { core, attempt } = asked({ acknowledge: silence });
    await turn();
    const reason = new Error("timeout");
    attempt.interrupt({ kind: "timeout", reason });
    await commit(core, attempt, new WriteProbe(core.storage));
    assert.equal(attempt.outcome!.kind, "databaseOutage");
    assert.equal(attempt.settlement?.kind, "postponed");
  });

  it("is a failure if it timed out with its transaction open", async () => {
    using _time = new VirtualTime();
    const { core, attempt, opened } = silent();
    await opened;
    const reason = new Error("timeout");
    attempt.interrupt({ kind: "timeout", reason });
    await commit(core, attempt, new WriteProbe(core.storage));
    assert.equal(attempt.settlement?.kind, "retryAt");
  });
});

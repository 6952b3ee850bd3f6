import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { SettlementBatcher } from "../../../../src/delivery/completer/settlement_batcher.ts";
import type { Answer, Fence, Settlement } from "../../../../src/storage/contract/settlement.ts";
import { WriteOutage } from "../../../../src/util/write_outage.ts";
import { VirtualTime } from "../../../support/virtual_time.ts";
import { turn } from "../../../support/wait_for.ts";

const fenceOf = (id: number): Fence => ({ id: String(id), claimedBy: "w", claimedAt: 1n });
const SUCCEEDED: Settlement = { kind: "succeeded" };

/** A batcher whose database responses and sleeps the test controls. */
class Bench {
  readonly sent: { ids: string[]; answer: (answers: Answer[]) => void; fail: () => void }[] = [];
  readonly slept: number[] = [];
  readonly wakes: (() => void)[] = [];
  readonly answers = new Map<string, Answer | undefined>();
  readonly outage = new WriteOutage(new AbortController().signal);
  readonly acknowledger = new SettlementBatcher(
    (group) =>
      new Promise((answer, reject) => {
        this.sent.push({
          ids: group.map(({ fence }) => fence.id),
          answer,
          fail: () => reject(new Error("connection lost")),
        });
      }),
    (ms) => {
      this.slept.push(ms);
      return new Promise<void>((wake) => this.wakes.push(wake));
    },
    { outage: this.outage },
  );

  /** Answers the latest write, or fails it without an answer, and lets the batcher send its retry. */
  async reply(answers?: Answer[]): Promise<void> {
    await turn();
    if (answers) this.sent.at(-1)!.answer(answers);
    else this.sent.at(-1)!.fail();
    await turn();
    this.wakes.at(-1)!();
    await turn();
  }

  settle(...ids: number[]): void {
    for (const id of ids) {
      void this.acknowledger.settle(fenceOf(id), SUCCEEDED).then((answer) => this.answers.set(String(id), answer));
    }
  }
}

describe("acknowledger", () => {
  it("sends everything that finished in one turn of the event loop together", async () => {
    const bench = new Bench();
    bench.settle(1);
    await Promise.resolve();
    bench.settle(2, 3);
    assert.equal(bench.sent.length, 0);
    await turn();
    assert.deepEqual(bench.sent.map(({ ids }) => ids), [["1", "2", "3"]]);
    bench.sent[0]!.answer(["applied", "lost", "gone"]);
    await turn();
    assert.deepEqual([...bench.answers], [["1", "applied"], ["2", "lost"], ["3", "gone"]]);
  });

  it("batches outcomes that arrive during a write", async () => {
    const bench = new Bench();
    bench.settle(1);
    await turn();
    bench.settle(2);
    await turn();
    bench.settle(3, 4);
    await turn();
    assert.equal(bench.sent.length, 1, "one statement at a time");
    bench.sent[0]!.answer(["applied"]);
    await turn();
    assert.deepEqual(bench.sent[1]!.ids, ["2", "3", "4"]);
    bench.sent[1]!.answer(["applied", "applied", "already"]);
    await turn();
    assert.equal(bench.answers.get("4"), "already");
    bench.settle(5);
    await turn();
    assert.deepEqual(bench.sent[2]!.ids, ["5"], "and it goes on after a pause");
  });

  it("sends at most 1000 at a time, in order", async () => {
    const bench = new Bench();
    bench.settle(...Array(2500).keys());
    for (const length of [1000, 1000, 500]) {
      await turn();
      assert.equal(bench.sent.at(-1)!.ids.length, length);
      bench.sent.at(-1)!.answer(Array(length).fill("applied"));
    }
    await turn();
    assert.equal(bench.answers.size, 2500);
    assert.deepEqual(bench.sent.flatMap(({ ids }) => ids), [...Array(2500).keys()].map(String));
  });

  it("retries a batch with backoff of up to 5 s", async () => {
    const bench = new Bench();
    bench.settle(1, 2);
    for (let i = 0; i < 8; i++) {
      await turn();
      bench.sent.at(-1)!.fail();
      await turn();
      bench.wakes.at(-1)!();
    }
    await turn();
    assert.deepEqual(bench.slept, [100, 200, 400, 800, 1600, 3200, 5000, 5000]);
    assert.ok(bench.sent.every(({ ids }) => ids.join() === "1,2"));
    bench.sent.at(-1)!.answer(["already", "applied"]);
    await turn();
    assert.deepEqual([...bench.answers.values()], ["already", "applied"]);
    bench.settle(3);
    await turn();
    bench.sent.at(-1)!.fail();
    await turn();
    assert.equal(bench.slept.at(-1), 100, "the next outage begins small");
  });

  it("treats a resent success whose row is gone as recorded", async () => {
    const bench = new Bench();
    bench.settle(1);
    await turn();
    bench.sent[0]!.answer(["gone"]);
    await turn();
    assert.equal(bench.answers.get("1"), "gone", "sent once, it is somebody else's");
    bench.settle(2, 3);
    void bench.acknowledger.settle(fenceOf(4), { kind: "released" })
      .then((answer) => bench.answers.set("4", answer));
    await turn();
    bench.sent[1]!.fail();
    await turn();
    bench.wakes[0]!();
    await turn();
    bench.sent[2]!.answer(["gone", "lost", "gone"]);
    await turn();
    assert.deepEqual(["2", "3", "4"].map((id) => bench.answers.get(id)), ["already", "lost", "gone"]);
  });

  it("treats a success as recorded if its unanswered write first locks the row and then removes it", async () => {
    const bench = new Bench();
    bench.settle(1);
    await bench.reply();
    bench.settle(2);
    await bench.reply(["busy"]);
    assert.deepEqual(bench.sent.at(-1)!.ids, ["2", "1"]);
    await bench.reply(["gone", "gone"]);
    assert.deepEqual([...bench.answers], [["2", "gone"], ["1", "already"]]);
  });

  it("is behind once more than 1000 new outcomes wait, however many rows are locked", async () => {
    const bench = new Bench();
    bench.settle(...Array(1000).keys());
    await turn();
    bench.settle(1000);
    bench.sent[0]!.answer(Array(1000).fill("busy"));
    await turn();
    bench.wakes[0]!();
    await turn();
    bench.settle(...Array.from({ length: 1000 }, (_, n) => 2000 + n));
    assert.equal(bench.acknowledger.isBehind, false);
    bench.settle(3000);
    assert.equal(bench.acknowledger.isBehind, true);
  });

  it("retries locked rows with newer outcomes, without blocking others", async () => {
    const bench = new Bench();
    bench.settle(1, 2);
    await turn();
    bench.sent[0]!.answer(["busy", "applied"]);
    await turn();
    assert.deepEqual([...bench.answers.keys()], ["2"]);
    bench.settle(3);
    await turn();
    assert.deepEqual(bench.sent[1]!.ids, ["3"]);
    bench.sent[1]!.answer(["applied"]);
    await turn();
    assert.deepEqual(bench.slept, [100]);
    bench.wakes[0]!();
    await turn();
    await turn();
    assert.deepEqual(bench.sent[2]!.ids, ["1"]);
    bench.sent[2]!.answer(["applied"]);
    await turn();
    assert.equal(bench.answers.get("1"), "applied");
  });

  it("does not end an outage while an outcome's row is briefly locked", async () => {
    const bench = new Bench();
    bench.settle(1, 2);
    await bench.reply();
    const { over } = bench.outage;
    assert.ok(over);
    await bench.reply(["busy", "applied"]);
    assert.equal(bench.outage.over, over);
    assert.deepEqual([...bench.answers], [["2", "applied"]]);
    await bench.reply(["applied"]);
    assert.equal(bench.outage.over, undefined);
    assert.equal(bench.answers.get("1"), "applied");
  });

  it("ends an outage if a row stays locked, and still records its outcome", async () => {
    const bench = new Bench();
    bench.settle(1);
    await bench.reply();
    for (let i = 0; i < 10; i++) await bench.reply(["busy"]);
    assert.ok(bench.outage.over);
    await bench.reply(["busy"]);
    assert.equal(bench.outage.over, undefined);
    await bench.reply(["applied"]);
    assert.equal(bench.answers.get("1"), "applied");
  });

  it("stops retrying when abandoned and reports pending outcomes as lost", async () => {
    const bench = new Bench();
    bench.settle(1);
    await turn();
    bench.sent[0]!.fail();
    await turn();
    bench.acknowledger.giveUp();
    bench.wakes[0]!();
    await turn();
    bench.sent[1]!.fail();
    await turn();
    assert.deepEqual([...bench.answers], [["1", "lost"]]);
    bench.settle(2);
    await turn();
    bench.sent[2]!.answer(["busy"]);
    await turn();
    assert.equal(bench.answers.get("2"), "busy", "it is not asked again either");
  });

  it("gives up after its timeout", async () => {
    const slept: number[] = [];
    const failing = () => Promise.reject(new Error("connection lost"));
    const acknowledger = new SettlementBatcher(failing, (ms) => Promise.resolve(void slept.push(ms)), {
      settleTimeoutMs: 0,
    });
    assert.equal(await acknowledger.settle(fenceOf(1), SUCCEEDED), "lost");
    assert.deepEqual(slept, []);
  });

  it("treats a missing result as lost", async () => {
    const bench = new Bench();
    bench.settle(1, 2);
    await turn();
    bench.sent[0]!.answer(["applied"]);
    await turn();
    assert.equal(bench.answers.get("2"), "lost");
  });
});

describe("settlements that may wait", () => {
  /** Returns a batcher that has just written the settlement 0, and the groups that it writes from then on. */
  async function afterWrite() {
    const groups: string[][] = [];
    const batcher = new SettlementBatcher((group) => {
      groups.push(group.map(({ fence }) => fence.id));
      return Promise.resolve(group.map(() => "applied"));
    }, () => Promise.resolve());
    const settle = (id: number, mayWait: boolean) => batcher.settle(fenceOf(id), SUCCEEDED, mayWait);
    assert.equal(await settle(0, true), "applied", "The first after a pause is not held");
    groups.length = 0;
    return { groups, settle };
  }

  it("are held until the interval after the previous write has passed", async () => {
    using time = new VirtualTime();
    const { groups, settle } = await afterWrite();
    const answers = [settle(1, true)];
    await time.pass(19);
    answers.push(settle(2, true));
    await turn();
    assert.deepEqual(groups, []);
    await time.pass(1);
    assert.deepEqual(await Promise.all(answers), ["applied", "applied"]);
    assert.deepEqual(groups, [["1", "2"]]);
  });

  it("are written with one that may not wait, and leave no timer", async () => {
    using time = new VirtualTime();
    const { groups, settle } = await afterWrite();
    const held = settle(1, true);
    await time.pass(1);
    await Promise.all([held, settle(2, false)]);
    assert.deepEqual(groups, [["1", "2"]]);
    assert.equal(time.timers, 0);
  });

  it("are written as soon as they are many", async () => {
    using time = new VirtualTime();
    const { groups, settle } = await afterWrite();
    const held = settle(1, true);
    await time.pass(1);
    await Promise.all([held, ...Array.from({ length: 149 }, (_, i) => settle(i + 2, true))]);
    assert.deepEqual(groups.map(({ length }) => length), [150]);
  });
});

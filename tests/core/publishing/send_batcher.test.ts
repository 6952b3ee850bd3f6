import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { SendBatcher } from "../../../src/brokers/shared/send_batcher.ts";
import { turn } from "../../support/wait_for.ts";

const { signal } = new AbortController();

/** A batcher whose sends the test resolves. */
class Bench {
  readonly batches: string[][] = [];
  readonly answers: ((outcomes: readonly unknown[] | Error) => void)[] = [];
  readonly gathering = new SendBatcher<string>(
    (items) => {
      this.batches.push([...items]);
      return new Promise((resolve, reject) =>
        this.answers.push((outcomes) => outcomes instanceof Error ? reject(outcomes) : resolve(outcomes))
      );
    },
    (item) => item.length,
    10,
  );

  add(item: string, by = signal): Promise<string> {
    return this.gathering.add(item, by).then(() => "sent", (error) => `${error.message}`);
  }

  async answer(outcomes: readonly unknown[] | Error): Promise<void> {
    this.answers.shift()!(outcomes);
    await turn();
  }
}

describe("gathering", () => {
  it("batches calls per event loop turn and while a send is in flight", async () => {
    const bench = new Bench();
    const first = ["a", "b"].map((item) => bench.add(item));
    await turn();
    const second = ["c", "d"].map((item) => bench.add(item));
    await turn();
    assert.deepEqual(bench.batches, [["a", "b"]]);
    await bench.answer([undefined, undefined]);
    assert.deepEqual(bench.batches, [["a", "b"], ["c", "d"]]);
    await bench.answer([undefined, undefined]);
    assert.deepEqual(await Promise.all([...first, ...second]), Array(4).fill("sent"));
    // It restarts after being idle.
    const later = bench.add("e");
    await turn();
    await bench.answer([undefined]);
    assert.equal(await later, "sent");
  });

  it("reports outcomes per item, and a batch failure to all items", async () => {
    const bench = new Bench();
    const some = ["a", "b", "c"].map((item) => bench.add(item));
    await turn();
    await bench.answer([undefined, new Error("too large"), undefined]);
    assert.deepEqual(await Promise.all(some), ["sent", "too large", "sent"]);
    const all = ["d", "e"].map((item) => bench.add(item));
    await turn();
    await bench.answer(new Error("away"));
    assert.deepEqual(await Promise.all(all), ["away", "away"]);
  });

  it("limits batch size, except for a single oversized item", async () => {
    const bench = new Bench();
    const items = ["aaaa", "bbbb", "cccc", "dddddddddddddddd", "e"];
    const all = items.map((item) => bench.add(item));
    for (let i = 0; i < 4; i++) {
      await turn();
      await bench.answer(bench.batches.at(-1)!.map(() => undefined));
    }
    assert.deepEqual(bench.batches, [["aaaa", "bbbb"], ["cccc"], ["dddddddddddddddd"], ["e"]]);
    assert.deepEqual(await Promise.all(all), items.map(() => "sent"));
  });

  it("does not await or send aborted items", async () => {
    const bench = new Bench();
    const stop = new AbortController();
    const left = bench.add("a", stop.signal);
    await turn();
    const waits = bench.add("b", stop.signal);
    const other = bench.add("c");
    stop.abort(new Error("enough"));
    assert.deepEqual(await Promise.all([left, waits]), ["enough", "enough"]);
    await bench.answer([undefined]);
    assert.deepEqual(bench.batches, [["a"], ["c"]]);
    await bench.answer([undefined]);
    assert.equal(await other, "sent");
  });

  it("skips a fully aborted batch and continues", async () => {
    const bench = new Bench();
    const stop = new AbortController();
    const gone = bench.add("aaaaaaaaaaaa", stop.signal);
    const other = bench.add("b");
    stop.abort(new Error("enough"));
    await turn();
    assert.deepEqual([await gone, bench.batches], ["enough", [["b"]]]);
    await bench.answer([undefined]);
    assert.equal(await other, "sent");
  });
});

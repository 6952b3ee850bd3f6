import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { drawSoak } from "../../../bench/soak/draw.ts";
import { soakOptionsOf } from "../../../bench/soak/options.ts";
import { checkSoak, type Sample, type Soak } from "../../../bench/soak/sample.ts";

const STEADY: Sample = {
  at: 0,
  fired: 100,
  delivered: 100,
  owed: 5,
  latencyP99Ms: 4,
  relayMegabytes: 100,
  heapMegabytes: 25,
  bloat: 900,
  tableMegabytes: 20,
};

/** Returns 80 seconds of samples, with `changed` applied to the last quarter. */
function phase(changed: Partial<Sample> = {}): Sample[] {
  return Array.from({ length: 80 }, (_, i) => ({ ...STEADY, at: i + 1, ...(i >= 60 ? changed : {}) }));
}

function soak(plain: readonly Sample[], held = phase(), reclaimed = phase().slice(0, 8)): Soak {
  return { date: "2026-12-01", runtime: "deno", minutes: 80 / 60, rate: 100, phases: { plain, held, reclaimed } };
}

const missed = (of: Soak) => checkSoak(of).filter(({ passed }) => !passed).map(({ summary }) => summary);

describe("the soak benchmark", () => {
  it("passes when all figures are stable", () => {
    assert.deepEqual(missed(soak(phase())), []);
    assert.equal(checkSoak(soak(phase())).length, 13);
  });

  it("fails on falling throughput, rising latency and leftover bloat", () => {
    assert.match(missed(soak(phase({ delivered: 84 })))[0]!, /^plain: the end delivers at 0\.84/);
    assert.match(
      missed(soak(phase(), phase({ latencyP99Ms: 40 })))[0]!,
      /^held: p99 latency .* 4 ms.* 40 at the end/,
    );
    assert.match(missed(soak(phase(), phase({ bloat: 90_000 })))[0]!, /^900 to 90000 dead rows/);
    assert.match(
      missed(soak(phase(), phase(), [{ ...STEADY, tableMegabytes: 90 }]))[0]!,
      /^20 to 90 MB of tables, .* after the reindex/,
    );
    assert.deepEqual(missed(soak(phase(), phase({ tableMegabytes: 90 }))), []);
  });

  it("fails on stalls that leave the median second unchanged", () => {
    const stalling = phase().map((sample) => sample.at > 77 ? { ...sample, latencyP99Ms: 900 } : sample);
    assert.deepEqual(missed(soak(stalling)), [
      "plain: p99 latency of the slowest second in twenty is 4 ms in the baseline, 900 at the end",
    ]);
  });

  it("allows stalls while Postgres cleans up after the held transaction, but not later", () => {
    const stallingUntil = (end: number) =>
      phase().map((sample) => sample.at > 60 && sample.at <= end ? { ...sample, latencyP99Ms: 900 } : sample);
    assert.deepEqual(missed(soak(phase(), stallingUntil(70))), []);
    assert.deepEqual(missed(soak(phase(), stallingUntil(73))), [
      "held: p99 latency of the slowest second in twenty is 4 ms in the baseline, 900 at the end",
    ]);
  });

  it("compares the held run's end with the plain run's end, which prunes as much", () => {
    assert.deepEqual(missed(soak(phase({ latencyP99Ms: 9 }), phase({ latencyP99Ms: 13 }))), []);
    assert.equal(missed(soak(phase({ latencyP99Ms: 9 }), phase({ latencyP99Ms: 15 }))).length, 2);
  });

  it("fails if the memory or the tables keep growing", () => {
    assert.deepEqual(missed(soak(phase({ relayMegabytes: 160, tableMegabytes: 31 }))), [
      "100 to 160 MB of memory, from the second quarter to the last",
      "20 to 31 MB of tables, from the second quarter to the last",
    ]);
  });

  it("fails if the relay slows down or grows while the transaction is open", () => {
    const whileOpen = (changed: Partial<Sample>) =>
      soak(phase(), phase().map((sample) => sample.at > 20 && sample.at <= 60 ? { ...sample, ...changed } : sample));
    assert.deepEqual(missed(whileOpen({ delivered: 50 })), [
      "held: with the transaction open, the relay delivers at 0.50 of the baseline's rate",
    ]);
    assert.deepEqual(missed(whileOpen({ relayMegabytes: 120 })), [
      "100 to 120 MB of memory, from the plain run to the held one",
    ]);
    assert.deepEqual(missed(whileOpen({ heapMegabytes: 95 })), [
      "the relay keeps 95 MB of heap after garbage collection",
    ]);
  });

  it("fails on a heap that stays large, but not on garbage that is collected", () => {
    const large = phase({ heapMegabytes: 95 });
    const missedHeap = ["the relay keeps 95 MB of heap after garbage collection"];
    assert.deepEqual(missed(soak(large)), missedHeap);
    assert.deepEqual(missed(soak(phase(), large)), missedHeap);
    assert.deepEqual(missed(soak(large.with(70, STEADY), large.with(70, STEADY))), []);
  });

  it("draws a line per measured phase in each panel", () => {
    const lines = (of: Soak) => drawSoak(of, [20, 60]).match(/<polyline points="[\d., ]+"/g)?.length ?? 0;
    assert.equal(lines(soak(phase())), 15);
    assert.equal(lines({ ...soak([]), phases: { plain: phase() } }), 5);
    assert.equal(lines({ ...soak([]), phases: {} }), 0);
  });

  it("rejects invalid numbers and unknown options", () => {
    assert.throws(() => soakOptionsOf(["--minutes", "soon"]), /--minutes must be a number above 0/);
    assert.throws(() => soakOptionsOf(["--rate", "0"]), /--rate must be a number above 0/);
    assert.throws(() => soakOptionsOf(["--hours", "1"]), /hours/);
    assert.deepEqual(soakOptionsOf([]), { help: false, minutes: 20, rate: null, resume: false });
  });
});

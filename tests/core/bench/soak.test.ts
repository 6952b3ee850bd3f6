import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { drawSoak } from "../../../bench/soak/draw.ts";
import { soakOptionsOf } from "../../../bench/soak/options.ts";
import { checkSoak, type Sample, type Soak } from "../../../bench/soak/sample.ts";

const STEADY: Sample = { at: 0, fired: 100, delivered: 100, owed: 5, claimP99Ms: 4, deadRows: 900, megabytes: 20 };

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
    assert.equal(checkSoak(soak(phase())).length, 6);
  });

  it("fails on falling throughput, slower claims and leftover bloat", () => {
    assert.match(missed(soak(phase({ delivered: 84 })))[0]!, /^plain: the last quarter delivers 0\.84/);
    assert.match(
      missed(soak(phase(), phase({ claimP99Ms: 40 })))[0]!,
      /^held: p99 of a claim 4\.0 ms.* 40\.0 in the last/,
    );
    assert.match(missed(soak(phase(), phase({ deadRows: 90_000 })))[0]!, /90000 dead rows, 900 in the plain run/);
    assert.match(
      missed(soak(phase(), phase(), [{ ...STEADY, megabytes: 90 }]))[0]!,
      /90 after vacuum and reindex; 20 in/,
    );
    assert.deepEqual(missed(soak(phase(), phase({ megabytes: 90 }))), []);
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

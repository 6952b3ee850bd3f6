import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ClaimCursors } from "../../../../src/delivery/fetcher/claim_cursors.ts";
import type { ClaimedDelivery } from "../../../../src/storage/contract/records.ts";

const now = 1_700_000_000_000_000n;
const second = 1_000_000n;

/** Claimed rows, each overdue by the given seconds. */
const rows = (...ages: [receiverKey: string, seconds: number][]) =>
  ages.map(([receiverKey, age]) => ({
    receiverKey,
    availableAt: now - BigInt(age) * second,
    claimedNow: now,
  })) as unknown as ClaimedDelivery[];

/** The cursors after a claim that took `tookMs`. */
function after(tookMs: number, limit: number, onFound: ClaimedDelivery[], receivers = ["a", "b"]): ClaimCursors {
  const cursors = new ClaimCursors(5_000);
  cursors.begin(0);
  cursors.advance(receivers, onFound.length === limit, onFound);
  cursors.end(0, tookMs);
  return cursors;
}

const agesOf = (cursors: ClaimCursors) =>
  Object.fromEntries(
    [...cursors.positions].map(([key, { availableAt }]) => [key, Number((now - availableAt) / second)]),
  );

describe("claim cursors", () => {
  it("scan from the start while that is fast", () => {
    const cursors = after(1, 2, rows(["a", 60], ["a", 50]));
    cursors.begin(1);
    assert.deepEqual([agesOf(cursors), cursors.nextFullScanMs(1)], [{}, null]);
  });

  it("resume after a slow scan and rescan after twenty times its duration", () => {
    const cursors = after(15, 2, rows(["a", 60], ["a", 50]));
    cursors.begin(16);
    assert.deepEqual([agesOf(cursors), cursors.nextFullScanMs(16)], [{ a: 60 }, 299]);
    cursors.end(16, 17);
    cursors.begin(315);
    assert.deepEqual([agesOf(cursors), cursors.nextFullScanMs(315)], [{}, null]);
    assert.equal(cursors.beginBackgroundScan(315), false);
  });

  it("leave very slow full scans to the background", () => {
    const cursors = after(1_000, 2, rows(["a", 60], ["a", 50]));
    cursors.begin(1_001);
    assert.equal(cursors.nextFullScanMs(1_001), 4_999, "No later than at the next poll");
    assert.equal(cursors.beginBackgroundScan(5_999), false);
    assert.equal(cursors.beginBackgroundScan(6_000), true);
    cursors.begin(6_000);
    assert.deepEqual(agesOf(cursors), { a: 60 });
    assert.equal(cursors.beginBackgroundScan(7_000), false, "One is under way");
    cursors.endBackgroundScan(6_000, 8_000);
    assert.equal(cursors.nextFullScanMs(8_000), 8_000, "A fifth of the time");
    cursors.endBackgroundScan(16_000, 56_000);
    assert.equal(cursors.nextFullScanMs(56_000), 60_000, "And not for ever");
    cursors.endBackgroundScan(116_000, 116_001);
    cursors.begin(121_001);
    assert.deepEqual([agesOf(cursors), cursors.nextFullScanMs(121_001)], [{}, null], "It is quick again");
  });

  it("repeat a failed background scan at the next poll, however long it took to fail", () => {
    for (const failedAt of [6_001, 406_000]) {
      const cursors = after(1_000, 2, rows(["a", 60], ["a", 50]));
      assert.equal(cursors.beginBackgroundScan(6_000), true);
      cursors.endBackgroundScan(6_000, failedAt, true);
      assert.equal(cursors.beginBackgroundScan(failedAt + 4_999), false);
      assert.equal(cursors.beginBackgroundScan(failedAt + 5_000), true);
    }
  });

  it("do not wait for a background scan that began before an outage", () => {
    const cursors = after(1_000, 2, rows(["a", 60], ["a", 50]));
    assert.equal(cursors.beginBackgroundScan(6_000), true);
    assert.equal(cursors.beginBackgroundScan(47_000), false);
    cursors.onOutageOver();
    assert.equal(cursors.beginBackgroundScan(47_000), true);
  });

  it("keep the interval of slow scans after one fails", () => {
    const cursors = after(1_000, 2, rows(["a", 60], ["a", 50]));
    cursors.endBackgroundScan(6_000, 8_000);
    cursors.endBackgroundScan(16_000, 19_000, true);
    cursors.begin(19_000);
    assert.equal(cursors.nextFullScanMs(19_000), 8_000);
  });

  it("rewind to a row found during a claim that started past it", () => {
    const cursors = after(30, 2, rows(["a", 60], ["a", 50]));
    cursors.begin(31);
    assert.equal(cursors.rewind("a", now - 90n * second), true);
    assert.equal(cursors.rewind("a", now - 80n * second), false);
    cursors.advance(["a"], true, rows(["a", 50], ["a", 40]));
    assert.deepEqual(agesOf(cursors), { a: 90 });
    cursors.begin(32);
    cursors.advance(["a"], true, rows(["a", 90], ["a", 40]));
    cursors.begin(33);
    cursors.advance(["a"], true, rows(["a", 40], ["a", 30]));
    assert.deepEqual(agesOf(cursors), { a: 40 });
  });

  it("always cover the last second, to catch late commits", () => {
    const full = after(30, 2, rows(["a", 0], ["b", 60]));
    full.begin(31);
    assert.deepEqual(agesOf(full), { a: 1, b: 60 });
    const short = after(30, 3, rows(["a", 60], ["a", 50]));
    short.begin(31);
    assert.deepEqual(agesOf(short), { a: 60, b: 1 }, "Nothing of the other was due");
  });

  it("rewind to a released row", () => {
    const cursors = after(30, 3, rows(["a", 60], ["a", 50]));
    cursors.begin(31);
    assert.equal(cursors.rewind("a", now), false);
    assert.equal(cursors.rewind("b", now - 40n * second), true);
    assert.equal(cursors.rewind("c", now - 40n * second), false);
    assert.deepEqual(agesOf(cursors), { a: 60, b: 40 });
  });

  it("stay put for a receiver that got no rows in a full claim", () => {
    const cursors = after(30, 3, rows(["a", 60], ["b", 50]));
    cursors.advance(["a", "b"], true, rows(["b", 40], ["b", 30]));
    cursors.advance(["a", "b"], false, []);
    cursors.begin(31);
    assert.deepEqual(agesOf(cursors), { a: 60, b: 40 });
  });
});

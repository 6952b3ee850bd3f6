import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { databaseFindings } from "../../../src/operations/checks/database.ts";
import { readText, sourceFiles } from "../../support/source_files.ts";
import type { Inspection } from "../../../src/operations/checks/queries.ts";

const minutes = (count: number) => count * 60_000;
const at = Date.UTC(2030, 0, 1);
const well: Inspection = {
  now: BigInt(at) * 1000n,
  missing: [],
  canReadQueues: true,
  invalidIndexes: [],
  heldSnapshots: [],
  bloat: [],
  notifyQueueUsage: 0,
  owed: [],
  announced: [],
};

function idsOf(changed: Partial<Inspection>, learnt: Partial<Parameters<typeof databaseFindings>[1]> = {}): string[] {
  return databaseFindings({ ...well, ...changed }, { receivesNotifications: true, ...learnt }).map(({ id }) => id);
}

it("each finding has a section in the reference", () => {
  const sources = sourceFiles("src/operations").filter(({ path }) => /check|missed/.test(path));
  const ids = new Set(sources.flatMap(({ text }) => [...text.matchAll(/"([A-Z]\d{3})"/g)].map(([, id]) => id!)));
  const page = readText("docs/reference/checks.md");
  assert.deepEqual([...page.matchAll(/^### ([A-Z]\d{3}):/gm)].map(([, id]) => id).toSorted(), [...ids].toSorted());
  assert.ok(ids.size > 10, `There are ${ids.size}`);
});

describe("database checks", () => {
  it("report nothing when healthy or not applicable", () => {
    assert.deepEqual(idsOf({}), []);
    assert.deepEqual(
      idsOf({ heldSnapshots: null, bloat: null, notifyQueueUsage: null }, { receivesNotifications: null }),
      [],
    );
  });

  it("report each missing or invalid object as an error", () => {
    const findings = databaseFindings({ ...well, missing: ["column a.b", "index c"], invalidIndexes: ["d"] }, {
      receivesNotifications: true,
    });
    assert.deepEqual(findings.map(({ id, level }) => `${id} ${level}`), ["S001 error", "S001 error", "S002 error"]);
    assert.deepEqual(findings.map(({ what }) => /column a\.b|index [cd]/.exec(what)?.[0]), [
      "column a.b",
      "index c",
      "index d",
    ]);
  });

  it("name the schema and quote the index in the advice to rebuild it", () => {
    const [finding] = databaseFindings({ ...well, invalidIndexes: ['By "key"'] }, { receivesNotifications: true });
    assert.match(finding!.hint, /reindex index concurrently SCHEMA\."By ""key"""$/);
  });

  it("name a standby's transaction as a cause of dead tuples", () => {
    const bloat = [{ table: "deliveries", dead: 100_001, live: 0 }];
    assert.match(
      databaseFindings({ ...well, bloat }, { receivesNotifications: true })[0]!.hint,
      /standby with hot_standby_feedback/,
    );
  });

  it("report long transactions and lagging replication slots", () => {
    const held = (
      by: "transaction" | "prepared transaction" | "replication slot",
      heldMs: number | null,
      transactions = 0,
    ) => idsOf({ heldSnapshots: [{ by, name: "it", heldMs, transactions }] });
    assert.deepEqual(held("transaction", minutes(10)), []);
    assert.deepEqual(held("transaction", minutes(10) + 1), ["D001"]);
    assert.deepEqual(held("prepared transaction", minutes(11)), ["D001"]);
    assert.deepEqual(held("replication slot", null, 1_000_000), []);
    assert.deepEqual(held("replication slot", null, 1_000_001), ["D001"]);
  });

  it("report many dead tuples that outnumber live ones", () => {
    const rows = (dead: number, live: number) => idsOf({ bloat: [{ table: "deliveries", dead, live }] });
    assert.deepEqual([rows(100_000, 0), rows(100_001, 100_001), rows(100_001, 100_000)], [[], [], ["D002"]]);
  });

  it("report a notification queue that is a quarter full", () => {
    assert.deepEqual([idsOf({ notifyQueueUsage: 0.25 }), idsOf({ notifyQueueUsage: 0.26 })], [[], ["D003"]]);
  });

  it("report a LISTEN that receives nothing", () => {
    assert.deepEqual(idsOf({}, { receivesNotifications: false }), ["D004"]);
  });

  it("report clock skew from 5 seconds, allowing for latency", () => {
    const clocks = (startedAt: number, finishedAt: number) =>
      idsOf({}, { startedAt: at + startedAt, finishedAt: at + finishedAt });
    assert.deepEqual(clocks(-60_000, 60_000), []);
    assert.deepEqual(clocks(5_000, 5_000), []);
    assert.deepEqual(clocks(5_001, 6_000), ["D005"]);
    assert.deepEqual(clocks(-9_000, -5_001), ["D005"]);
    const [behind] = databaseFindings(well, {
      receivesNotifications: true,
      startedAt: at - 9_000,
      finishedAt: at - 8_000,
    });
    assert.match(behind!.what, /8 seconds behind/);
  });
});

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { play } from "./progress/check.ts";
import { EXAMPLES } from "./progress/examples.ts";
import { memoryStorage } from "./progress/memory_storage.ts";
import { run } from "./progress/run.ts";
import { generate, type ReceiverSpec } from "./progress/scenario.ts";
import { describeProgress, sharedDatabase } from "./progress/suite.ts";
import { timeline } from "./progress/timeline.ts";

const DATABASE_SEEDS = 8;

describeProgress("memory", EXAMPLES, 300);
describeProgress("Postgres", EXAMPLES, DATABASE_SEEDS);
describeProgress("libSQL", EXAMPLES, DATABASE_SEEDS);

// The oracle excuses any wait while all slots are busy, so it would miss this.
describe("a target beside hung ones gets turns while more receivers are busy than slots are reserved", () => {
  const memory = sharedDatabase("memory");
  const variants = { "single deliveries": {}, batches: { batch: { max: 5 } }, "a limit": { globalConcurrency: 10 } };
  for (const [variant, options] of Object.entries(variants)) {
    for (const [targets, busy] of [[1, 4], [20, 12]] as const) {
      it(`${variant}, ${targets} hung, ${busy} busy`, async () => {
        const healthy = { count: 5, at: 2_500 };
        const { deliveries } = await play(await memory(), {
          relays: [{ slots: 10 }],
          receivers: [
            { key: "a", perTarget: {}, ...options, loads: [{ count: 60, takesMs: 12_000, targets }, healthy] },
            ...Array.from(
              { length: busy },
              (_, i) => ({ key: `r${i}`, loads: [{ count: 70, at: 1_500, takesMs: 60 }] }),
            ),
          ],
          endMs: 4_000,
        });
        assert.equal(deliveries.filter(({ load, calls }) => load === healthy && calls.length > 0).length, 5);
      });
    }
  }

  it("but a receiver that starts to hang for every target gains only one slot", async () => {
    const { calls } = await play(await memory(), {
      relays: [{ slots: 10 }],
      receivers: [
        { key: "a", perTarget: {}, loads: [{ count: 12, at: 1_000, everyMs: 500, takesMs: 12_000, targets: 12 }] },
        ...Array.from({ length: 12 }, (_, i) => ({ key: `r${i}`, loads: [{ count: 100, takesMs: 100 }] })),
      ],
      endMs: 8_000,
    });
    assert.equal(calls.filter(({ receiver }) => receiver.key === "a").length, 2);
  });
});

describe("a relay wastes few statements and claims", () => {
  const memory = sharedDatabase("memory");

  /** Simulated time makes both counts the same in every run. */
  async function costOf(slots: number, ...receivers: ReceiverSpec[]) {
    const { statements } = await play(await memory(), { relays: [{ slots }], receivers, endMs: 12_000 });
    const claims = statements.filter(({ method }) => method.startsWith("claim"));
    return { statements: statements.length, claimedRows: claims.reduce((sum, { rows = 0 }) => sum + rows, 0) };
  }

  it("stops claiming while every slot hangs", async () => {
    const hung = ["a", "b"].map((key) => ({ key, loads: [{ count: 20, takesMs: 12_000 }] }));
    const waiting = { key: "c", loads: [{ count: 20, at: 500 }] };
    const { statements } = await costOf(2, ...hung, waiting, { key: "idle", loads: [] });
    assert.ok(statements < 60, `${statements} statements`);
  });

  it("claims for only a few of many slow receivers at a time", async () => {
    const slow = Array.from({ length: 40 }, (_, i) => ({ key: `r${i}`, loads: [{ count: 10, takesMs: 300 }] }));
    const { claimedRows } = await costOf(10, ...slow);
    assert.ok(claimedRows < 2_000, `${claimedRows} rows`);
  });

  it("takes small claims of the rows that lapsed in a crash", async () => {
    const { claimedRows } = await costOf(10, { key: "a", loads: [{ count: 300, crashes: 2 }] });
    assert.ok(claimedRows < 1_000, `${claimedRows} rows`);
  });

  it("reads the usage of full targets together", async () => {
    const scenario = EXAMPLES["five targets at their global limit, with claims of one row"]!;
    const { statements } = await play(await memory(), scenario);
    const countOf = (name: string): number => statements.filter(({ method }) => method === name).length;
    // A pass reads the receiver's usage to claim and to sleep, that of its first targets, and then that of the rest.
    const [reads, passes] = [countOf("limits.read"), countOf("targets.recent")];
    assert.ok(passes > 0 && reads <= 4 * passes, `${reads} reads in ${passes} passes`);
  });

  it("rests between scans of a target's blocked keys", async () => {
    const storage = memoryStorage();
    let scans = 0;
    // Stands in for more blocked keys than the run can scan.
    storage.targets!.claim = ({ quotas: [quota] }) =>
      Promise.resolve({ rows: [], next: new Map([[quota!.target, `key ${++scans}`]]) });
    const receivers = [
      { key: "a", ordered: true, perTarget: {}, loads: [{ count: 1 }] },
      { key: "b", loads: [{ count: 200, everyMs: 20 }] },
    ];
    await run(storage, { relays: [{ slots: 10 }], receivers, endMs: 5_000 });
    assert.ok(scans > 16 && scans < 800, `${scans} scans`);
  });

  it("sends no empty claim between the deliveries of a key that is not handed over", async () => {
    const { statements } = await costOf(1, { key: "a", ordered: true, loads: [{ count: 200, takesMs: 1, keys: 1 }] });
    assert.ok(statements < 500, `${statements} statements`);
  });
});

describe("the storage in memory gives the same timeline as libSQL", () => {
  const libsql = sharedDatabase("libSQL");
  for (let seed = 1; seed <= DATABASE_SEEDS; seed++) {
    it(`generated scenario ${seed}`, async () => {
      const scenario = generate(seed);
      const database = await libsql();
      // Eager delivery reads the pauses one round trip later on a storage that has a single writer.
      const memory = { ...memoryStorage(), capabilities: database.storage.capabilities };
      assert.deepEqual(timeline(await run(memory, scenario)), timeline(await play(database, scenario)));
    });
  }
});

import { play } from "./progress/check.ts";
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { EXAMPLES } from "./progress/examples.ts";
import { generate, type ReceiverSpec } from "./progress/scenario.ts";
import { describeProgress, sharedDatabase } from "./progress/suite.ts";
import { timeline } from "./progress/timeline.ts";

const DATABASE_SEEDS = 8;

describeProgress("memory", EXAMPLES, 300);
describeProgress("Postgres", EXAMPLES, DATABASE_SEEDS);
describeProgress("libSQL", EXAMPLES, DATABASE_SEEDS);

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

  it("sends no empty claim between the deliveries of a key that is not handed over", async () => {
    const { statements } = await costOf(1, { key: "a", ordered: true, loads: [{ count: 200, takesMs: 1, keys: 1 }] });
    assert.ok(statements < 500, `${statements} statements`);
  });
});

describe("the storage in memory gives the same timeline as libSQL", () => {
  const [memory, libsql] = [sharedDatabase("memory"), sharedDatabase("libSQL")];
  for (let seed = 1; seed <= DATABASE_SEEDS; seed++) {
    it(`generated scenario ${seed}`, async () => {
      const scenario = generate(seed);
      assert.deepEqual(timeline(await play(await memory(), scenario)), timeline(await play(await libsql(), scenario)));
    });
  }
});

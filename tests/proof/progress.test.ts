import { play } from "./progress/check.ts";
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { EXAMPLES } from "./progress/examples.ts";
import { generate } from "./progress/scenario.ts";
import { describeProgress, sharedDatabase } from "./progress/suite.ts";
import { timeline } from "./progress/timeline.ts";

const DATABASE_SEEDS = 8;

describeProgress("memory", EXAMPLES, 300);
describeProgress("Postgres", EXAMPLES, DATABASE_SEEDS);
describeProgress("libSQL", EXAMPLES, DATABASE_SEEDS);

describe("the storage in memory gives the same timeline as libSQL", () => {
  const [memory, libsql] = [sharedDatabase("memory"), sharedDatabase("libSQL")];
  for (let seed = 1; seed <= DATABASE_SEEDS; seed++) {
    it(`generated scenario ${seed}`, async () => {
      const scenario = generate(seed);
      assert.deepEqual(timeline(await play(await memory(), scenario)), timeline(await play(await libsql(), scenario)));
    });
  }
});

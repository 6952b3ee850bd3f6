import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { backends } from "./backends.ts";
import { REACHED } from "./play.ts";
import { proveModel } from "./prove_model.ts";

// A fixed seed, so a failure points to a code change. `deno task proof` uses random seeds.
const SEED = 3;
const RUNS = 80;

describe("storage matches the model", () => {
  for (const { name, openForOne } of backends()) {
    it(`${name}: for random sequences of operations`, async () => {
      await using database = await openForOne();
      const { runs, reached } = await proveModel(database, { seed: SEED, runs: RUNS });
      assert.equal(runs, RUNS);
      assert.deepEqual(REACHED.filter((what) => (reached.get(what) ?? 0) === 0), [], "No script brought these about");
    });

    it(`${name}: in the rare situations, even in a run of one random script`, async () => {
      await using database = await openForOne();
      const { reached } = await proveModel(database, { seed: SEED, runs: 1 });
      const rare = ["given back", "requeued", "ended as an orphan", "answered gone"] as const;
      assert.deepEqual(rare.filter((what) => !reached.get(what)), []);
    });
  }
});

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { backends } from "./backends.ts";
import { RARE_SITUATIONS, REACHED } from "./play.ts";
import { proveModel, proveRareSituations } from "./prove_model.ts";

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

    it(`${name}: in the situations that random sequences can miss`, async () => {
      await using database = await openForOne();
      const reached = await proveRareSituations(database);
      assert.deepEqual(RARE_SITUATIONS.filter((what) => !reached.has(what)), []);
    });
  }
});

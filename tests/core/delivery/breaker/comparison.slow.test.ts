import { env } from "node:process";
import { describe } from "node:test";
import { comparisons } from "./comparison.ts";

// Plain `bun test` and `--rest` run slow files too, and these cases take minutes.
const skip = env.OWED_TEST_REPEATS === undefined && "runs with --all";

describe("the same traffic with and without the option", () => comparisons("the rest", { skip }));

import { describe } from "node:test";
import { comparisons } from "./comparison.ts";

describe("the same traffic with and without the option", () => comparisons("a sample"));

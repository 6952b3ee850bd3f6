import { describe, it } from "node:test";
import { fire, fireAll } from "../../../mod.ts";
import { assertRollsBack, ping } from "./cycles.ts";

describe("a cycle rolls back if an inline receiver", () => {
  it("fires into its context", () => assertRollsBack((ctx) => fire(ctx, ping)));
  it("fires two events", () => assertRollsBack((ctx) => fireAll(ctx, [ping, ping])));
  it("does not await its fire", () => assertRollsBack((ctx) => void fire(ctx, ping)));
});

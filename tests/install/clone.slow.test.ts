import assert from "node:assert/strict";
import { before, describe, it } from "node:test";
import { freshClone, run } from "./project.ts";

describe("a clone after npm install", () => {
  let clone = "";
  before(async () => await run(clone = await freshClone(), "npm", "install"));

  for (const args of [[], ["./examples/shop/outbox.ts"]]) {
    it(`runs the example shop with ${["node relay.ts", ...args].join(" ")}`, async () => {
      const output = await run(clone, "env", "DATABASE_URL=:memory:", "node", "relay.ts", ...args, "--once");
      assert.equal(JSON.parse(output).dead, 0);
    });
  }

  it("runs tests with npm test", async () => {
    assert.match(await run(clone, "npm", "test", "--", "tests/core/cli/table"), /^[1-9]\d* passed, 0 failed$/m);
  });
});

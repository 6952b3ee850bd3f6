import assert from "node:assert/strict";
import { it } from "node:test";
import { temporaryFile } from "../../support/databases.ts";
import { startProcess } from "../../support/processes.ts";

for (const runtime of ["deno", "bun", "node"] as const) {
  for (const order of ["before", "after"]) {
    it(`${runtime} delivers under fake timers that were installed ${order} the library loaded`, async () => {
      await using file = temporaryFile();
      await using app = startProcess(new URL("./app.ts", import.meta.url), { runtime, args: [order, file.path] });
      assert.deepEqual(JSON.parse(await app.line("early")), { early: {}, due: { succeeded: 1 } });
    });
  }
}

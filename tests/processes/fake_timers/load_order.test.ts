import assert from "node:assert/strict";
import { it } from "node:test";
import { temporaryFile } from "../../support/databases.ts";
import { startProcess } from "../../support/processes.ts";

for (const runtime of ["deno", "bun", "node"] as const) {
  for (const [order, faked] of [["before", "all"], ["before", "all but performance"], ["after", "all"]] as const) {
    it(`${runtime} delivers under fake timers (${faked}) that were installed ${order} the library loaded`, async () => {
      await using file = temporaryFile();
      const args = [order, file.path, faked];
      await using app = startProcess(new URL("./app.ts", import.meta.url), { runtime, args });
      assert.deepEqual(JSON.parse(await app.line("early")), { early: {}, due: { succeeded: 1 } });
    });
  }
}

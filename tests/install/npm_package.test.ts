/**
 * Builds the npm package for every change. Emitting declarations can fail on code that `deno check` accepts, such as
 * an inferred return type that names an unexported interface. `install.slow.test.ts` covers each way to install it.
 * @module
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { it } from "node:test";
import { readText } from "../support/source_files.ts";
import { freshClone, newApplication, run, workspace } from "./project.ts";

it("the npm package builds from a fresh clone, and runs the README example under Node", async () => {
  const { version } = JSON.parse(readText("package.json"));
  await run(workspace, "npm", "pack", await freshClone());
  const app = newApplication("app");
  await run(app, "npm", "install", join(workspace, `owed-outbox-${version}.tgz`), "@libsql/client");
  assert.equal(await run(app, "node", "readme.ts"), "receipt for order 1\n{ succeeded: 1 }\n");
});

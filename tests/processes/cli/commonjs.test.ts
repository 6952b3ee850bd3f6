import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, it } from "node:test";
import { fileURLToPath } from "node:url";
import { relay } from "../../support/cli/command.ts";

// Inside the repository, so that the modules find their dependencies.
const folder = mkdtempSync(fileURLToPath(new URL("../../.examples-", import.meta.url)));
after(() => rmSync(folder, { recursive: true }));

function application(source: string): string {
  const path = join(folder, `${crypto.randomUUID()}.cjs`);
  const create = `async (storage) => (await import("../../mod.ts")).createOutbox({ storage, receivers: [] })`;
  writeFileSync(path, `const create = ${create};\n${source}`);
  return path;
}

const MARKER = `Object.defineProperty(exports, "__esModule", { value: true });`;
const FORMS = {
  "a compiled default export": `${MARKER} exports.default = create;`,
  "a name that static analysis misses": "Object.assign(exports, { outbox: create });",
};

for (const [form, source] of Object.entries(FORMS)) {
  it(`loads a CommonJS application with ${form}`, async () => {
    const { code, stderr } = await relay([application(source), "--once"]);
    assert.equal(code, 0, stderr);
  });
}

it("keeps the logging that a CommonJS application configured", async () => {
  const app = application(`
    const { configureSync, getLogger } = require("@logtape/logtape");
    configureSync({
      sinks: { own: (record) => console.log("own sink:", ...record.message) },
      loggers: [{ category: "shop", sinks: ["own"] }],
    });
    module.exports = (storage) => (getLogger("shop").info("opened"), create(storage));`);
  assert.match((await relay([app, "--once"])).stdout, /own sink: opened/);
});

import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { after, describe, it } from "node:test";
import { fileURLToPath } from "node:url";
import { thisRuntime } from "../../support/processes.ts";
import { app, type Ended, relay } from "../../support/cli/command.ts";

// Inside the repository, so that the modules find their dependencies.
const folder = mkdtempSync(fileURLToPath(new URL("../../.examples-", import.meta.url)));

for (const path of ["db.ts", "db/index.ts", "mail/index.ts", "typed.ts", "both.js", "both.ts", "late.ts"]) {
  mkdirSync(dirname(join(folder, path)), { recursive: true });
  writeFileSync(join(folder, path), `export default "${path}";`);
}

const FRAMEWORK_CODE: Record<string, string> = {
  ...Object.fromEntries(
    ["$env/dynamic/private", "astro:env/server", "cloudflare:workers", "virtual:config", "#imports", "server-only"]
      .map((name) => [name, `import "${name}";`]),
  ),
  "import.meta.env": "import.meta.env.BASE_URL.trim();",
  "an automatic import": "useRuntimeConfig();",
};

function run(source: string, ...flags: string[]): Promise<Ended> {
  const path = join(folder, `${crypto.randomUUID()}.ts`);
  const outbox = `export const outbox = async (storage) => createOutbox({ storage, receivers: await receivers() });`;
  writeFileSync(path, `import { createOutbox } from "../../mod.ts"; let receivers = () => []; ${source}\n${outbox}`);
  return relay(["migrate", path, ...flags]);
}

describe("the application's imports", () => {
  // In a group, because Deno does not run a top-level `after` in a file with a skipped test.
  after(() => rmSync(folder, { recursive: true }));

  it("loads relative imports as a bundler does, or names Deno's flag", async () => {
    const { code, stderr } = await run(`
    import a from "./db"; import b from "./db/"; import c from "./mail"; import d from "./typed.js";
    import e from "./both.js";
    receivers = async () => (console.log(a, b, c, d, e, (await import("./late")).default), []);`);
    if (thisRuntime === "deno") {
      return assert.match(stderr, /--sloppy-imports.*right after "deno run", or .* deno\.json/);
    }
    assert.equal(code, 0, stderr);
    assert.match(stderr, /^db\.ts db\/index\.ts mail\/index\.ts typed\.ts both\.js late\.ts$/m);
  });

  it("keeps what a module prints out of the command's JSON and SQL, but not out of a relay's output", async () => {
    for (const args of [["status"], ["run", "--once", "--json"]]) {
      const { stdout, stderr } = await relay([...args, app("noisy")]);
      assert.equal(JSON.parse(stdout).dead, 0);
      assert.match(stderr, /by log.*by info.*by table.*by write.*by the function/s);
    }
    assert.match((await relay(["migrate", app("noisy"), "--print"])).stdout, /^begin immediate;/);
    assert.match((await relay(["run", app("noisy"), "--once"])).stdout, /^printed by log/);
  });

  it("names the remedy for a path alias", async () => {
    const remedy = { node: /alias.*npx bun run --bun owed/, deno: /"imports": \{ "@\/"/, bun: /@\/lib/ };
    assert.match((await run(`import "@/lib/db";`)).stderr, remedy[thisRuntime]);
  });

  for (const [name, source] of Object.entries(FRAMEWORK_CODE)) {
    it(`names the cause, the remedy and the commands without a module for ${name}`, async () => {
      const { code, stderr } = await run(source);
      assert.equal(code, 1);
      assert.match(stderr, /^owed: .*does not load \(.+\)\. .*read process\.env, or call runRelay.*cli\.md$/);
      assert.match(stderr, /DATABASE_URL.*OWED_SCHEMA or OWED_PREFIX.*no module for: migrate, status/);
    });
  }

  it("loads a module that reads process.env instead, with the framework's environment file", async () => {
    const envFile = join(folder, ".env.local");
    writeFileSync(envFile, "MAIL_URL=smtp://127.0.0.1\n");
    const { code, stderr } = await run("console.log(process.env.MAIL_URL);", "--env-file", envFile);
    assert.equal(code, 0, stderr);
    assert.match(stderr, /^smtp:\/\/127\.0\.0\.1$/m);
  });

  it("names the remedy for a decorator", { skip: thisRuntime !== "node" }, async () => {
    assert.match((await run(`@((it) => it) class Shop {}`)).stderr, /decorators.*compiled JavaScript/);
  });

  it("names the remedy for a CommonJS project", { skip: thisRuntime !== "node" }, async () => {
    mkdirSync(join(folder, "commonjs"));
    writeFileSync(join(folder, "commonjs/package.json"), '{ "type": "commonjs" }');
    for (
      const [name, source] of [["imports.ts", 'import "node:fs";'], ["exports.ts", "export const a = 1;"]] as const
    ) {
      const path = join(folder, "commonjs", name);
      writeFileSync(path, source);
      assert.match((await relay(["migrate", path])).stderr, /\)\. Set "type": "module" in package\.json/);
    }
  });

  it("reports a missing file as it was written", async () => {
    const { code, stderr } = await run(`import "./nowhere";`);
    assert.equal(code, 1);
    assert.match(stderr, /its module does not load \(.*\/nowhere['"]/);
  });
});

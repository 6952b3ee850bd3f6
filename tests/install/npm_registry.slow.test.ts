/**
 * Runs the release workflow's npm job against a local Verdaccio, and installs what it published. `gh` is a mock.
 * @module
 */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { VERSION } from "../../src/version.ts";
import { writeFiles } from "../frameworks/application.ts";
import { freePort } from "../support/free_port.ts";
import { ARCHIVE, freshClone, newApplication, workspace } from "./project.ts";
import { publishScripts } from "./publish_workflow.ts";
import { type Program, Terminal } from "./terminal.ts";

const address = `127.0.0.1:${await freePort()}`;
const NPMRC = `@owed:registry=http://${address}/\n//${address}/:_authToken=test\n`;
const tools = join(workspace, "tools");
const clone = await freshClone();

describe("the package that a tag publishes to npm", () => {
  let registry: Program | undefined;
  before(async () => {
    writeFiles(tools, {
      "package.json": "{}",
      "config.yaml": 'storage: ./storage\npackages:\n  "@owed/*": { access: $all, publish: $all }\n',
      // Records its arguments, and says that the release does not exist.
      "gh": `#!/bin/sh\necho "$@" >> ${tools}/gh.log\ntest "$2" != view\n`,
    });
    await new Terminal(tools).run("chmod +x gh\nnpm install verdaccio@6.10.4");
    registry = new Terminal(tools).start(`node_modules/.bin/verdaccio --config config.yaml --listen ${address}`);
    await registry.line(address);

    writeFiles(clone, { ".npmrc": NPMRC });
    const runner = new Terminal(clone, [`PATH=${tools}:$PATH`])
      .with({ GITHUB_REF_NAME: `v${VERSION}`, GITHUB_SERVER_URL: "https://example.com", GITHUB_REPOSITORY: "a/owed" });
    for (const script of await publishScripts("npm")) {
      await runner.run(script.replace("npm publish", `$& --registry=http://${address}/`));
    }
  });
  after(() => registry?.[Symbol.asyncDispose]());

  it("is the archive of the GitHub release, names its repository, and runs no script", async () => {
    assert.deepEqual(readFileSync(join(tools, "gh.log"), "utf8").trim().split("\n"), [
      `release view v${VERSION}`,
      `release create v${VERSION} --verify-tag --generate-notes --prerelease=${VERSION.includes("-")}`,
      `release upload v${VERSION} ./${ARCHIVE} --clobber`,
    ]);
    const { dist, repository, scripts } = await (await fetch(`http://${address}/@owed%2foutbox/latest`)).json();
    assert.equal(dist.integrity, `sha512-${hash("sha512", readFileSync(join(clone, ARCHIVE)), "base64")}`);
    assert.equal(repository.url, "git+https://example.com/a/owed.git");
    assert.equal(scripts, undefined);
  });

  const scripts = {
    npm: "npm install @owed/outbox\nnpx --no -- owed ./outbox.ts --once",
    bun: "bun add @owed/outbox\nbun run --bun owed ./outbox.ts --once",
    deno: `echo '{ "minimumDependencyAge": 0 }' > deno.json
      deno add npm:@owed/outbox
      deno check outbox.ts entry_points.ts
      deno run -A @owed/outbox/relay ./outbox.ts --once`,
  };
  for (const [manager, script] of Object.entries(scripts)) {
    it(`installs by name with ${manager}, and delivers`, async () => {
      const app = newApplication(manager);
      if (manager === "deno") rmSync(join(app, "package.json"));
      writeFiles(app, { ".npmrc": NPMRC });
      // A shared cache could hold another build of this version.
      const caches = { DENO_DIR: `${app}-cache`, BUN_INSTALL_CACHE_DIR: `${app}-cache` };
      const terminal = new Terminal(app).with({ ...caches, DATABASE_URL: ":memory:" });
      assert.match(await terminal.run(script), /delivered order 7/);
    });
  }
});

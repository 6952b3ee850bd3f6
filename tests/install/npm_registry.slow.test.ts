/**
 * Runs the release workflow's shell steps with its version of npm, against a stand-in for npm's staging area. The
 * staged package then goes to a local Verdaccio, as an approval would publish it, and is installed from there. `gh` is a
 * mock. `jsr.ts` runs the job for JSR.
 * @module
 */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { cpSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { VERSION } from "../../src/version.ts";
import { writeFiles } from "../frameworks/application.ts";
import { installPackage } from "../support/debian.ts";
import { freePort } from "../support/free_port.ts";
import { EXCHANGED_TOKEN, NPM_TOKEN, type Staging, startStaging } from "./npm_staging.ts";
import { ARCHIVE, freshClone, newApplication, workspace } from "./project.ts";
import { type JobName, publishWorkflow } from "./publish_workflow.ts";
import { type Program, Terminal } from "./terminal.ts";

const address = `127.0.0.1:${await freePort()}`;
const NPMRC = `@owed:registry=http://${address}/\n`;
const tools = join(workspace, "tools");
const clone = await freshClone();
const workflow = await publishWorkflow();

/** Records its arguments. Only the tag in `RELEASED` has a release. */
const GH = `#!/bin/sh\necho "$@" >> gh.log\ntest "$2" != view || test "$3" = "$RELEASED"\n`;

/** The steps that download packages. In every other step, npm's registry is the stand-in. */
const DOWNLOADS = /^(npm install --global|npm run package|deno )/;

interface Circumstances {
  readonly tag?: string;
  readonly secret?: string;
  readonly variables?: Record<string, string>;
  /** Keeps `--provenance`. Never combine it with an OIDC token: npm would then call the real Sigstore. */
  readonly provenance?: boolean;
  /** Runs only the steps that match. */
  readonly only?: RegExp;
}

/** Runs a job's shell steps as for a pushed tag, and returns their folder. Later jobs get only the built archive. */
async function runJob(job: JobName, staging: Staging, circumstances: Circumstances = {}): Promise<string> {
  const { tag = `v${VERSION}`, secret = NPM_TOKEN, variables, provenance = false, only = /./ } = circumstances;
  const cwd = job === "build" ? clone : mkdtempSync(join(workspace, `${job}-`));
  if (job !== "build") cpSync(join(clone, ARCHIVE), join(cwd, ARCHIVE));

  // What actions/setup-node writes.
  const home = mkdtempSync(join(workspace, "runner-"));
  writeFiles(home, { ".npmrc": `${staging.url.replace("http:", "")}:_authToken=\${NODE_AUTH_TOKEN}\n` });
  const standIn = { npm_config_registry: staging.url, npm_config_userconfig: join(home, ".npmrc") };
  const runner = new Terminal(cwd, [`PATH=${tools}/bin:$PATH`]).with({
    ...workflow.env,
    GITHUB_ACTIONS: "true",
    GITHUB_REF_NAME: tag,
    GITHUB_SERVER_URL: "https://example.com",
    GITHUB_REPOSITORY: "a/owed",
    ACTIONS_ID_TOKEN_REQUEST_URL: "",
    JSR_URL: staging.url,
    npm_config_prefix: tools,
    ...variables,
  });

  for (const { run: script, env } of workflow.jobs[job].steps) {
    if (script === undefined || !only.test(script)) continue;
    const local = script
      .replace("--provenance", provenance ? "$&" : "--no-provenance")
      // `deno task check` checks the types, which is slow.
      .replace("task publish --dry-run", "$& --no-check --allow-slow-types");
    const token = env?.NODE_AUTH_TOKEN === "${{ secrets.NPM_TOKEN }}" ? { NODE_AUTH_TOKEN: secret } : {};
    await runner.with({ ...DOWNLOADS.test(script) ? {} : standIn, ...token }).run(local);
  }
  return cwd;
}

describe("the release workflow", () => {
  let registry: Program | undefined;
  let staging: Staging;
  let stagedByBuild: number;
  before(async () => {
    installPackage({ name: "jq", aptPackage: "jq", program: "/{usr,usr/local,opt/homebrew}/bin/jq" });
    writeFiles(tools, {
      "package.json": "{}",
      "config.yaml": 'storage: ./storage\npackages:\n  "@owed/*": { access: $all, publish: $all }\n',
      "bin/gh": GH,
    });
    await new Terminal(tools).run("chmod +x bin/gh\nnpm install verdaccio@6.10.4");
    registry = new Terminal(tools).start(`node_modules/.bin/verdaccio --config config.yaml --listen ${address}`);
    await registry.line(address);

    staging = await startStaging();
    await runJob("build", staging);
    stagedByBuild = staging.staged.length;
    await runJob("npm", staging);

    const approval = await fetch(`http://${address}/@owed%2foutbox`, {
      method: "PUT",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(staging.staged[0]!.packument),
    });
    assert.equal(approval.status, 201, await approval.text());
  });
  after(async () => {
    staging?.[Symbol.dispose]();
    await registry?.[Symbol.asyncDispose]();
  });

  it("stages nothing while it builds", () => assert.equal(stagedByBuild, 0));

  const refusals: [string, Circumstances, RegExp][] = [
    ["another version's tag", { tag: "v0.0.1" }, /The tag v0\.0\.1 does not match the version in deno\.json/],
    ["a tag that has a release", { variables: { RELEASED: `v${VERSION}` } }, /The tag v\d\S+ already has a release/],
    ["an expired token", { secret: "expired" }, /npm error code E401/],
    ["a first release without a token", { secret: "" }, /npm error code E404[^]*::error::Set the secret NPM_TOKEN/],
  ];
  for (const [what, circumstances, error] of refusals) {
    it(`fails the build for ${what}`, () => assert.rejects(runJob("build", staging, circumstances), error));
  }

  it("stages the built archive as a public package that names its repository and runs no script", async () => {
    const summary = staging.staged.map(({ token, packument }) => [token, packument.access, packument["dist-tags"]]);
    assert.deepEqual(summary, [[NPM_TOKEN, "public", { [VERSION.includes("-") ? "next" : "latest"]: VERSION }]]);
    const { dist, repository, scripts } = await (await fetch(`http://${address}/@owed%2foutbox/${VERSION}`)).json();
    assert.equal(dist.integrity, `sha512-${hash("sha512", readFileSync(join(clone, ARCHIVE)), "base64")}`);
    assert.equal(repository.url, "git+https://example.com/a/owed.git");
    assert.equal(scripts, undefined);
  });

  it("stages nothing without provenance", async () => {
    using staging = await startStaging();
    const job = runJob("npm", staging, { provenance: true, only: /npm stage/ });
    await assert.rejects(job, /Provenance generation in GitHub Actions requires "write" access to the "id-token"/);
    assert.deepEqual(staging.staged, []);
  });

  it("stages an existing package as a trusted publisher, without the secret", async () => {
    using staging = await startStaging({ exists: true });
    await runJob("build", staging, { secret: "", only: /npm whoami/ });
    const variables = { ACTIONS_ID_TOKEN_REQUEST_URL: `${staging.url}id-token`, ACTIONS_ID_TOKEN_REQUEST_TOKEN: "job" };
    await runJob("npm", staging, { secret: "", variables, only: /npm stage/ });
    assert.deepEqual(staging.staged.map(({ token }) => token), [EXCHANGED_TOKEN]);
  });

  it("stages a prerelease as next", async () => {
    using staging = await startStaging();
    await runJob("npm", staging, { tag: "v1.0.0-rc.1", only: /npm stage/ });
    assert.deepEqual(staging.staged.map(({ packument }) => Object.keys(packument["dist-tags"])), [["next"]]);
  });

  for (const [tag, prerelease] of [["v1.0.0", false], ["v1.0.0-rc.1", true]] as const) {
    it(`creates the GitHub release ${tag} and attaches the archive in one command`, async () => {
      const cwd = await runJob("github-release", staging, { tag });
      assert.equal(
        readFileSync(join(cwd, "gh.log"), "utf8"),
        `release create ${tag} ./${ARCHIVE} --verify-tag --generate-notes --prerelease=${prerelease}\n`,
      );
    });
  }

  const scripts = {
    npm: "npm install @owed/outbox @libsql/client\nnpx --no -- owed ./outbox.ts --once",
    bun: "bun add @owed/outbox @libsql/client\nbun run --bun owed ./outbox.ts --once",
    deno: `echo '{ "minimumDependencyAge": 0 }' > deno.json
      deno add npm:@owed/outbox npm:@libsql/client
      deno check outbox.ts entry_points.ts
      deno run -A @owed/outbox/relay ./outbox.ts --once`,
  };
  for (const [manager, script] of Object.entries(scripts)) {
    it(`stages a package that installs by name with ${manager}, and delivers`, async () => {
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

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import process from "node:process";
import { describe, it } from "node:test";
import { NODE_FLAGS, runtimePath } from "../support/processes.ts";

const COMMAND = ["relay.ts", "--version"];
const APPLICATION = [
  "--input-type=module",
  `--eval=
  import { DatabaseSync } from "node:sqlite";
  import { createOutbox } from "@owed/outbox";
  import { sqliteStorage } from "@owed/outbox/sqlite";
  await createOutbox({ storage: sqliteStorage(() => new DatabaseSync(":memory:")), receivers: [] }).close();`,
];

/** Runs a Node that reports itself as another runtime. */
function runAfter(disguise: string, args: readonly string[]) {
  const preload = `--import=data:text/javascript,${encodeURIComponent(disguise)}`;
  return spawnSync(runtimePath("node"), [...NODE_FLAGS, preload, ...args], { encoding: "utf8" });
}

function runAs(userAgent: string, args: readonly string[]) {
  return runAfter(`Object.defineProperty(navigator, "userAgent", { value: "${userAgent}" })`, args);
}

describe("the command", () => {
  for (
    const [old, supported, advice] of [
      ["Node.js/25", "Node.js/26", "owed needs Node 26 or later, and this is Node 25. Upgrade Node."],
      ["Deno/2.8.12", "Deno/2.10.0", "owed needs Deno 2.9 or later, and this is Deno 2.8.12. Upgrade Deno."],
      ["Bun/1.3.9", "Bun/2.0.0", "owed needs Bun 1.4 or later, and this is Bun 1.3.9. Upgrade Bun."],
    ] as const
  ) {
    it(`refuses ${old}, and runs on ${supported}`, () => {
      const { status, stderr } = runAs(old, COMMAND);
      assert.ok(stderr.includes(advice), stderr);
      assert.equal(status, 2);
      assert.equal(runAs(supported, COMMAND).status, 0);
    });
  }

  it("refuses an old Node in its launcher, before it loads the library", () => {
    const launch = (version: string) =>
      runAfter(`Object.defineProperty(process.versions, "node", { value: "${version}" })`, [
        "bin/owed.js",
        "--version",
      ]);
    const { status, stderr } = launch("25.9.0");
    assert.match(stderr, /^owed needs Node 26 or later, and this is Node 25\.9\.0\. Upgrade Node/);
    assert.equal(status, 2);
    assert.equal(launch("26.0.0").status, 0);
  });
});

describe("createOutbox", () => {
  it("refuses an old Node", () => {
    assert.match(runAs("Node.js/24", APPLICATION).stderr, /Error: owed needs Node 26 or later, and this is Node 24/);
  });

  it("refuses a Node so old that it has no navigator", () => {
    const disguise =
      'delete globalThis.navigator; Object.defineProperty(process.versions, "node", { value: "20.9.0" })';
    assert.match(
      runAfter(disguise, APPLICATION).stderr,
      /Error: owed needs Node 26 or later, and this is Node 20\.9\.0/,
    );
  });

  it("refuses Node's --no-async-context-frame, as an argument or in NODE_OPTIONS", () => {
    const flag = "--no-async-context-frame";
    const env = { ...process.env, NODE_OPTIONS: flag };
    const inherited = spawnSync(runtimePath("node"), [...NODE_FLAGS, ...APPLICATION], { encoding: "utf8", env });
    for (const { stderr } of [runAfter("", [flag, ...APPLICATION]), inherited]) {
      assert.match(stderr, /Error: owed cannot run with --no-async-context-frame/);
    }
  });

  it("accepts the old Deno of a serverless host", () => {
    assert.equal(runAs("Deno/2.1.4 (variant; SupabaseEdgeRuntime/1.70.0)", APPLICATION).status, 0);
  });
});

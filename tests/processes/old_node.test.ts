import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { describe, it } from "node:test";
import { NODE_FLAGS, runtimePath } from "../support/processes.ts";
import { readText } from "../support/source_files.ts";

const oldest = Number(/\d+/.exec(JSON.parse(readText("package.json")).engines.node));

const APPLICATION = `
import { DatabaseSync } from "node:sqlite";
import { createOutbox } from "@owed/outbox";
import { sqliteStorage } from "@owed/outbox/sqlite";
await createOutbox({ storage: sqliteStorage(() => new DatabaseSync(":memory:")), receivers: [] }).close();`;

/** Runs a Node that reports this major version. */
function runAs(major: number, ...args: string[]) {
  const disguise = `
    Object.defineProperty(process.versions, "node", { value: "${major}.1.0" });
    Object.defineProperty(navigator, "userAgent", { value: "Node.js/${major}" });`;
  const preload = `--import=data:text/javascript,${encodeURIComponent(disguise)}`;
  return spawnSync(runtimePath("node"), [...NODE_FLAGS, preload, ...args], { encoding: "utf8" });
}

describe("the oldest Node in package.json", () => {
  const refusal = new RegExp(`owed needs Node ${oldest} or later, and this is Node ${oldest - 1}\\b.* Upgrade Node`);

  it("is the oldest that runs the command", () => {
    const refused = runAs(oldest - 1, "bin/owed.js", "--version");
    assert.match(refused.stderr, refusal);
    assert.equal(refused.status, 2);
    assert.equal(runAs(oldest, "bin/owed.js", "--version").status, 0);
  });

  it("is the oldest that creates an outbox", () => {
    const args = ["--input-type=module", "--eval", APPLICATION];
    assert.match(runAs(oldest - 1, ...args).stderr, refusal);
    assert.equal(runAs(oldest, ...args).status, 0);
  });
});

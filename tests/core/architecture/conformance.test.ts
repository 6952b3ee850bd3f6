import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { describe, it } from "node:test";
import { topics as consumingTopics } from "../../suite/consuming/topics.ts";
import { DRIVER_SENSITIVE } from "../../suite/driver_sensitive.ts";
import { topics } from "../../suite/outbox/topics.ts";
import { verbs } from "../../suite/storage/suite.ts";
import { LEFT_TO_REST, planGroups } from "../../support/plan.ts";
import { readRunnerOptions } from "../../support/runner_options.ts";
import { suiteOf, SUITES } from "../../support/selection.ts";
import { readText, sourceFiles } from "../../support/source_files.ts";

describe("pages about the tests", () => {
  for (const page of ["tests/conformance.md", "docs/contributing/verification.md", "CONTRIBUTING.md"]) {
    it(`${page} names existing test files and tasks`, () => {
      const text = readText(page);
      const paths = text.match(/(?<=`)tests\/[^`]+/g) ?? [];
      const tasks = text.match(/(?<=deno task )[\w:]+/g) ?? [];
      assert.ok(paths.length > 0 && tasks.length > 0);
      assert.deepEqual(paths.filter((path) => !existsSync(new URL(`../../../${path}`, import.meta.url))), []);
      const defined = JSON.parse(readText("deno.json")).tasks;
      assert.deepEqual(tasks.filter((task) => !(task in defined)), []);
    });
  }
});

describe("test selection", () => {
  const files = sourceFiles("tests").map(({ path }) => path).filter((path) => path.endsWith(".test.ts"));

  it("has every test file in a suite's folder", () => {
    assert.deepEqual(files.filter((file) => suiteOf(file) === undefined), []);
  });

  const core = files.filter((file) => file.startsWith("tests/core/")).sort();
  const quick = core.filter((file) => !file.includes(".slow."));
  const planned = (runtime: "deno" | "bun", ...args: string[]) =>
    planGroups(files, "core", runtime, readRunnerOptions(args)).flatMap((group) => group.files);

  it("by default, runs each quick file of core under one runtime or leaves it to --rest", () => {
    const [deno, bun] = [planned("deno"), planned("bun")];
    assert.deepEqual([...deno, ...bun, ...LEFT_TO_REST].sort(), quick);
    assert.ok(deno.length > 0 && bun.includes("tests/core/storage/libsql_conformance.test.ts"));
  });

  it("has no top-level hook or exclusive test in core, which would affect the other files of its process", () => {
    const affectsOthers = /^(before|after)(Each)?\(|\b(it|test|describe)\.only\(|\bonly:\strue/m;
    assert.deepEqual(core.filter((file) => affectsOthers.test(readText(file))), []);
  });

  it("completes both runtimes with --rest, and repeats nothing", () => {
    const underDeno = [...planned("deno"), ...planned("deno", "--rest")];
    assert.deepEqual(underDeno.sort(), quick.filter((file) => !file.includes(".bun.")));
    assert.deepEqual([...planned("bun"), ...planned("bun", "--rest")].sort(), core);
  });

  it("runs every other suite but the frameworks in test:servers", () => {
    const { command } = JSON.parse(readText("deno.json")).tasks["test:servers"];
    const { suites } = readRunnerOptions([command.split(" ").at(-1)]);
    assert.deepEqual(SUITES.filter((suite) => !suites.includes(suite)), ["core", "frameworks"]);
  });

  it("runs the files left to --rest for every change, unless they only repeat cases on another driver", () => {
    const patterns = /"test --bun (breaker.+)"/.exec(readText(".ci/run"))![1]!.split(" ");
    const left = LEFT_TO_REST.filter((file) => !patterns.some((pattern) => file.includes(pattern)));
    assert.deepEqual(left.filter((file) => !/(bun_sqlite\.bun|_conformance)\.test/.test(file)), []);
  });

  it("runs every suite whole before a release", () => {
    const release = /^release_tasks=\((.+?)\)/ms.exec(readText(".ci/run"))![1]!;
    const tasks = SUITES.map((suite) => suite === "core" ? "test" : `test:${suite}`);
    assert.deepEqual(tasks.filter((task) => !release.includes(`"${task} --all"`)), []);
  });

  it("names only existing topics as driver-sensitive", () => {
    const known = { outbox: topics, consuming: consumingTopics, storage: verbs };
    for (const suite of ["outbox", "consuming", "storage"] as const) {
      assert.deepEqual(DRIVER_SENSITIVE[suite].filter((topic) => !(topic in known[suite])), []);
    }
  });
});

/** Checks the functions and commands that errors, log lines, findings and help texts tell users to run. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { extractOptionNames } from "@optique/core/usage";
import { commands } from "../../../src/cli/commands.ts";
import { readText, sourceFiles } from "../../support/source_files.ts";

/** Functions of JavaScript or of other packages, and `next`, which a hook gets as its argument. */
const FOREIGN_FUNCTIONS = ["toWellFormed", "jetstream", "next"];
const COMMON_FLAGS = ["--help", "--outbox", "--env-file"];

/** Each file's code without comment lines, and with each string that continues on the next line joined up. */
const source = sourceFiles("src").map(({ path, lines }) => ({
  path,
  code: lines.filter((line) => !/^\s*(\/\/|\/?\*)/.test(line)).join("\n").replaceAll(/["'`] \+\n\s*["'`]/g, ""),
}));

/** The matches in all files, and where they are. */
function matchesOf(pattern: RegExp): { where: string; groups: string[] }[] {
  return source.flatMap(({ path, code }) =>
    Array.from(code.matchAll(pattern), ([text, ...groups]) => ({ where: `${path}: ${text}`, groups }))
  );
}

async function exportedNames(): Promise<string[]> {
  const paths: string[] = Object.values(JSON.parse(readText("deno.json")).exports);
  const modules = await Promise.all(paths.map((path) => import(new URL(`../../../${path}`, import.meta.url).href)));
  return modules.flatMap((module) => Object.keys(module));
}

describe("advice in messages", () => {
  it("names only functions that an entry point exports", async () => {
    const known = [...await exportedNames(), ...FOREIGN_FUNCTIONS];
    // "call" and a name in camel case, or another such word and a name with parentheses.
    const advice = matchesOf(/\b(?:[Cc]alls? ([a-z]+[A-Z]\w*)|(?:[Cc]alls?|[Uu]se|[Pp]ass|[Aa]dd) ([a-z]\w*)\()/g);
    assert.ok(advice.some(({ groups }) => groups.includes("requeueDead")));
    const unknown = advice.filter(({ groups: [bare, called] }) => !known.includes(bare ?? called!));
    assert.deepEqual(unknown.map(({ where }) => where), []);
  });

  it("names only commands that exist, with flags that they take", () => {
    const advice = [
      ...matchesOf(/owedCommand\(\s*"([a-z]+)[ a-z]*"([^)]*)\)/g),
      ...matchesOf(/(?<=["`])owed ([a-z]+) ([^"`|\n]*--[^"`|\n]*)/g),
    ];
    assert.ok(advice.some(({ groups }) => groups[0] === "requeue"));
    const wrong = advice.filter(({ groups: [name, rest] }) => {
      const command = commands.find((one) => one.name === name);
      const flags = command && [...extractOptionNames(command.parser.usage), ...COMMON_FLAGS];
      return !flags || (rest!.match(/--[a-z-]+/g) ?? []).some((flag) => !flags.includes(flag));
    });
    assert.deepEqual(wrong.map(({ where }) => where), []);
  });

  it("never suggests replaying an event to all of its receivers, which repeats those that succeeded", () => {
    const unsafe = [
      ...matchesOf(/\b(?:[Cc]all|[Uu]se|with) replayEvents\b(?!.*\breceivers\b).*/g),
      ...matchesOf(/owedCommand\(\s*"replay"(?![^)]*"--(?:status|receiver)").*/g),
      ...matchesOf(/[Rr]un \\?["`]owed replay (?![^"`]*--(?:status|receiver)).*/g),
    ];
    assert.deepEqual(unsafe.map(({ where }) => where), []);
  });
});

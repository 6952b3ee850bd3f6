import assert from "node:assert/strict";
import process from "node:process";
import { describe, it } from "node:test";
import { stripVTControlCharacters } from "node:util";
import { parseArguments } from "../../../src/cli/arguments.ts";
import { commandGroups, commandNames } from "../../../src/cli/command_names.ts";
import { commands } from "../../../src/cli/commands.ts";
import { exitCodeMeanings } from "../../../src/cli/exit_codes.ts";
import { readText, sourceFiles } from "../../support/source_files.ts";

/** The help as a terminal of this width shows it, without colours. */
function helpAt(columns: number, ...command: string[]): string {
  const { stdout } = process;
  const before = ["isTTY", "columns"].map((name) => [name, Object.getOwnPropertyDescriptor(stdout, name)] as const);
  Object.defineProperties(stdout, {
    isTTY: { value: true, configurable: true },
    columns: { value: columns, configurable: true },
  });
  try {
    const read = parseArguments([...command, "--help"]);
    assert.ok("shown" in read);
    return stripVTControlCharacters(read.shown);
  } finally {
    for (const [name, descriptor] of before) {
      if (descriptor === undefined) Reflect.deleteProperty(stdout, name);
      else Object.defineProperty(stdout, name, descriptor);
    }
  }
}

/** The first column of a section of `owed --help`. */
function listedUnder(title: string): string[] {
  const section = helpAt(80).split("\n\n").find((part) => part.startsWith(`${title}:\n`));
  assert.ok(section, `The help has no section "${title}"`);
  return captures(section, /^ {2}(\S.*?) {2,}\S/gm);
}

function captures(text: string, pattern: RegExp): string[] {
  return [...text.matchAll(pattern)].map((match) => match[1]!);
}

describe("owed --help", () => {
  it("lists every command once, under its task", () => {
    for (const [title, names] of Object.entries(commandGroups)) assert.deepEqual(listedUnder(title), names);
    assert.deepEqual(commandNames.toSorted(), [...commands.map(({ name }) => name), "completion"].sort());
  });

  it("lists the common options and the exit codes", () => {
    const options = ["--env-file PATH", "--outbox NAME", "-h, --help", "--version"];
    assert.deepEqual(listedUnder("Common options"), options);
    assert.deepEqual(listedUnder("Exit codes"), exitCodeMeanings.map(([code]) => code));
  });

  it("lists exactly the variables that the command reads", () => {
    const source = sourceFiles("relay.ts", "src/cli", "src/util/console_log.ts")
      .filter(({ path }) => path !== "src/cli/help.ts").map(({ text }) => text).join("\n");
    const read = new Set([
      ...captures(source, /\b(OWED_[A-Z_]+)/g),
      ...captures(source, /(?:\benv\.|\benv\["|readVariable\(")([A-Z_]+)/g),
      // The Postgres storage reads these, as libpq does.
      "PG*",
    ]);
    // Not a setting of owed: it only tells which .env files Bun has loaded.
    read.delete("NODE_ENV");
    assert.deepEqual(listedUnder("Environment variables").sort(), [...read].sort());
  });

  it("lists every variable in the reference", () => {
    const [, table] = readText("docs/reference/configuration.md").split(/^## Environment variables$([^]*?)^#/m);
    const documented = captures(captures(table!, /^\|(.*?)\|/gm).join(), /`(\w+)`/g);
    assert.deepEqual(listedUnder("Environment variables").sort(), [...documented, "PG*"].sort());
  });

  for (const columns of [40, 80, 120]) {
    it(`fits ${columns} columns`, () => {
      assert.deepEqual(helpAt(columns).split("\n").filter((line) => line.trimEnd().length > columns), []);
    });
  }
});

describe("a command's help", () => {
  for (const name of commandNames) {
    it(`describes only ${name}, within 80 columns`, () => {
      const help = helpAt(80, name);
      assert.match(help, new RegExp(`^Usage: owed ${name}\\b`, "m"));
      assert.doesNotMatch(help, /Environment variables:/);
      assert.deepEqual(help.split("\n").filter((line) => line.trimEnd().length > 80), []);
    });
  }
});

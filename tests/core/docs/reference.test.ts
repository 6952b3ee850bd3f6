// The metrics reference is checked in tests/core/http/metrics.test.ts.
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { extractCommandNames, extractOptionNames } from "@optique/core/usage";
import { commandGroups, commandNames } from "../../../src/cli/command_names.ts";
import { commands } from "../../../src/cli/commands.ts";
import { exitCodeMeanings } from "../../../src/cli/exit_codes.ts";
import { resolveSettings } from "../../../src/declaration/settings.ts";
import { readText, sourceFiles } from "../../support/source_files.ts";

/** The text under a heading, up to the next one of that level or above. */
function section(page: string, heading: string, level = 2): string {
  const text = page.split(new RegExp(`^#{2,${level}} `, "m")).find((part) => part.startsWith(`${heading}\n`));
  assert.ok(text, `Add a section "${"#".repeat(level)} ${heading}"`);
  return text;
}

/** The cells of the table rows that start with code or a number. */
function rows(text: string): string[][] {
  return text.split("\n").filter((line) => /^\| +[`\d]/.test(line))
    .map((line) => line.split("|").slice(1, -1).map((cell) => cell.trim()));
}

/** The distinct values of the pattern's first group, sorted. */
function captures(text: string, pattern: RegExp): string[] {
  return [...new Set([...text.matchAll(pattern)].map((match) => match[1]!))].sort();
}

/** The names in the first column of the text's tables, sorted. */
function documentedNames(text: string): string[] {
  return captures(rows(text).map(([first]) => first).join(), /`(\w+)`/g);
}

function sourceOf(...paths: string[]): string {
  return sourceFiles(...paths).map(({ text }) => text).join("\n");
}

describe("docs/reference/configuration.md", () => {
  const page = readText("docs/reference/configuration.md");
  const source = sourceOf("src");
  const interfaces = {
    createOutbox: "CreateOutboxOptions",
    Settings: "Settings",
    event: "EventOptions",
    receiver: "ReceiverOptions",
    fire: "FireOptions",
    runRelay: "RunRelayOptions",
    deliverPending: "DeliverPendingOptions",
    resetOutbox: "ResetOutboxOptions",
    publish: "PublishOptions",
    consumer: "ConsumerOptions",
    postgresStorage: "PostgresStorageOptions",
    mysqlStorage: "MysqlStorageOptions",
    libsqlStorage: "LibsqlStorageOptions",
    createHealthApp: "CreateHealthAppOptions",
  };

  for (const [heading, name] of Object.entries(interfaces)) {
    it(`lists exactly the members of ${name}`, () => {
      const [body] = captures(source, new RegExp(`^export interface ${name}\\b(.*?)^}`, "gms"));
      assert.ok(body, `src/ has no interface ${name}`);
      const members = captures(body, /^ {2}(?:readonly )?(\w+)\??[:(]/gm);
      // `batch` changes the handler's type, so an overload of `receiver` declares it.
      if (heading === "receiver") members.push("batch");
      assert.deepEqual(documentedNames(section(page, heading)), members.sort());
    });
  }

  it("gives the real default of each setting", () => {
    const fields = rows(section(page, "Settings")).filter(([, value]) => value!.startsWith("`"))
      .map(([name, value]) => `${name}: ${value}`.replaceAll("`", "").replace(/(\w+):/g, '"$1":'));
    assert.ok(fields.length > 0);
    assert.deepEqual(resolveSettings(JSON.parse(`{${fields.join()}}`)), {
      ...resolveSettings({}),
      isRetentionSet: true,
    });
  });

  it("lists every OWED_ variable of the command line", () => {
    assert.deepEqual(
      documentedNames(section(page, "Environment variables")).filter((name) => name.startsWith("OWED_")),
      captures(sourceOf("relay.ts", "src/cli"), /\b(OWED_[A-Z_]+)/g),
    );
  });
});

describe("docs/reference/errors.md", () => {
  const documented = documentedNames(readText("docs/reference/errors.md"));

  it("lists every error class that an entry point exports", async () => {
    const exported: string[] = [];
    for (const path of Object.values(JSON.parse(readText("deno.json")).exports)) {
      for (const [name, value] of Object.entries(await import(new URL(`../../../${path}`, import.meta.url).href))) {
        if (typeof value === "function" && value.prototype instanceof Error) exported.push(name);
      }
    }
    assert.ok(exported.includes("OutcomeUnknown"));
    assert.deepEqual(exported.filter((name) => !documented.includes(name)), []);
  });

  it("lists only classes that exist", () => {
    const classes = captures(sourceOf("src"), /\bclass (\w+) extends/g);
    assert.deepEqual(documented.filter((name) => !classes.includes(name)), []);
  });
});

describe("docs/reference/cli.md", () => {
  const page = readText("docs/reference/cli.md");
  const flagsIn = (heading: string) => captures(section(page, heading, 3), /`(--?[a-z-]+)/g);

  it("has one section per command, grouped as in the help", () => {
    const commandsIn = (text: string) => captures(text, /^### ([a-z-]+)$/gm);
    assert.deepEqual(commandsIn(page), commandNames.toSorted());
    for (const [title, names] of Object.entries(commandGroups)) {
      assert.deepEqual(commandsIn(section(page, title)), names.toSorted());
    }
  });

  for (const { name, parser } of commands) {
    it(`lists exactly the flags of ${name}, and its subcommands`, () => {
      const common = flagsIn("Common flags");
      const specific = (flags: Iterable<string>) => [...flags].filter((flag) => !common.includes(flag)).sort();
      assert.deepEqual(specific(flagsIn(name)), specific(extractOptionNames(parser.usage)));
      const subcommands = [...extractCommandNames(parser.usage)].filter((word) => word !== name);
      assert.deepEqual(subcommands.filter((word) => !section(page, name, 3).includes(`\`${word}\``)), []);
    });
  }

  it("lists every exit code", () => {
    assert.deepEqual(rows(section(page, "Exit codes")).map(([code]) => code), exitCodeMeanings.map(([code]) => code));
  });
});

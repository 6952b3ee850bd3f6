/** Checks the commands, flags, variables, routes and metrics that the docs show. */
import { stripVTControlCharacters } from "node:util";
import { createClient } from "@libsql/client";
import { extractCommandNames, extractOptionNames } from "@optique/core/usage";
import { createOutbox, type Outbox } from "@owed/outbox";
import { libsqlStorage } from "@owed/outbox/libsql";
import { parseArguments } from "../../../../src/cli/arguments.ts";
import { commandNames } from "../../../../src/cli/command_names.ts";
import { commands } from "../../../../src/cli/commands.ts";
import { coreOf } from "../../../../src/core.ts";
import { metricsOf } from "../../../../src/http/metrics.ts";
import { patientHealthApp } from "../../../support/health_app.ts";
import { sourceFiles } from "../../../support/source_files.ts";
import { captures, type Manual, sections, spans } from "./manual.ts";
import { presence, type Results } from "./verdict.ts";

const FLAG = /(?<![\w-])(--[a-z-]+)/g;

export function checkCommands(manual: Manual): Results {
  const reference = manual.pages.get("docs/reference/cli.md")!;
  const documented = captures(reference, /^### ([a-z-]+)$/gm).flatMap((name) => {
    const { text } = sections(reference, 3).find(({ heading }) => heading === name)!;
    const subcommands = captures(/subcommands ([^.]+)\./.exec(text)?.[1] ?? "", /`(\w+)`\s\(/g);
    // Other pages show which of the common flags a command takes.
    const uses = captures(manual.text, new RegExp(`\\bowed ${name} ([^\`#|\\n]+)`, "g"));
    const flags = captures([...spans(text), ...uses].join(" "), FLAG);
    return [`owed ${name}`, ...[...subcommands, ...flags].map((word) => `owed ${name} ${word}`)];
  });
  const common = sections(reference, 2).find(({ heading }) => heading === "Common flags")!;
  documented.push(...captures(common.text, FLAG).map((flag) => `owed ${flag}`));

  // Flags such as --env-file are read before any command's parser, so only the help lists them.
  const help = parseArguments(["--help"]);
  const global = captures("shown" in help ? stripVTControlCharacters(help.shown) : "", /^ +(--[a-z-]+)/gm);
  const existing = commands.flatMap(({ name, parser: { usage } }) =>
    [...extractCommandNames(usage), ...extractOptionNames(usage), ...global]
      .flatMap((word) => [`owed ${name} ${word}`, `owed ${word}`])
  );
  return presence(documented, [...existing, ...commandNames.map((name) => `owed ${name}`)]);
}

export function checkVariables(manual: Manual): Results {
  const { text } = sections(manual.pages.get("docs/reference/configuration.md")!, 3)
    .find(({ heading }) => heading === "Environment variables")!;
  const documented = captures(captures(text, /^\|([^|]+)\|/gm).join(), /`(\w+)`/g);
  // Help and error messages also name variables, so a mere mention does not count.
  const source = sourceFiles("relay.ts", "src").map(({ text }) => text).join("\n");
  const read = captures(source, /(?:\benv\.|(?:Variable|Environment)\(")([A-Z_]+)\b/g);
  return presence(documented.map((name) => `variable ${name}`), read.map((name) => `variable ${name}`));
}

export async function checkRoutes(manual: Manual): Promise<Results> {
  await using outbox = emptyOutbox();
  const token = "compatibility-test-token";
  const app = patientHealthApp(outbox, { token });
  const results = new Map<string, string | null>();
  for (const span of spans(manual.text)) {
    const [, method = "GET", path] = /^(?:(POST) )?(\/\w+)$/.exec(span) ?? [];
    if (!path) continue;
    const { ok, status } = await app.request(path, { method, headers: { authorization: `Bearer ${token}` } });
    results.set(`${method} ${path}`, ok ? null : `it answers ${status}.`);
  }
  return results;
}

export async function checkMetrics(manual: Manual): Promise<Results> {
  const subjectsOf = (name: string, type: string, labels: readonly string[]) =>
    ["", ` type ${type}`, ...labels.map((label) => ` label ${label}`)].map((part) => `metric ${name}${part}`);
  const rows = manual.pages.get("docs/reference/metrics.md")!.matchAll(/^\| `(owed_\w+)` +\| (\w+) +\|([^|]*)\|/gm);
  await using outbox = emptyOutbox();
  const { registry } = metricsOf(coreOf(outbox, "list its metrics"));
  return presence(
    [...rows].flatMap(([, name, type, labels]) => subjectsOf(name!, type!, spans(labels!))),
    registry.flatMap(({ name, type, labelNames }) => subjectsOf(name, type, labelNames)),
  );
}

function emptyOutbox(): Outbox {
  return createOutbox({ storage: libsqlStorage(createClient({ url: ":memory:" })), receivers: [] });
}

import { object } from "@optique/core/constructs";
import { message } from "@optique/core/message";
import type { InferValue } from "@optique/core/parser";
import { checkWithNotes } from "../../operations/checks/check.ts";
import type { Finding } from "../../operations/checks/finding.ts";
import { appArgument, jsonOption } from "../options.ts";
import { type Command, defineCommand, exampleFooter } from "../command.ts";
import { exitCodes } from "../exit_codes.ts";
import { reportOnEach } from "../each_outbox.ts";
import { wrapLine } from "../table.ts";
import { requote } from "../../util/requote.ts";

/** Where the text of a finding begins. */
const MARGIN = 14;

const parser = object({
  app: appArgument(),
  json: jsonOption(),
});

/** `owed check [APP]`. */
export const check: Command = defineCommand("check", parser, {
  brief: message`Diagnose problems in the declarations, database and processes.`,
  description: message`Checks for undeliverable or unclaimed deliveries, missing migrations and indexes, blocked \
vacuuming, broken LISTEN, clock skew, and processes with different receivers. Read-only. Exits with 3 on errors or \
warnings.`,
  footer: exampleFooter(
    ["owed check ./shop/outbox.ts", "after a deployment, or when troubleshooting"],
    ["owed check ./shop/outbox.ts | jq -r '.findings[].id'", "in a script"],
  ),
}, execute);

function execute({ app, json }: InferValue<typeof parser>): Promise<number> {
  return reportOnEach({ app, fallback: "example" }, json, async ({ outbox, migratesItself }) => {
    // Skips requireMigrated, because missing migrations are reported as findings.
    if (migratesItself) await outbox.storage.migrate();
    const findings = await checkWithNotes(outbox);
    const ok = findings.every(({ level }) => level === "info");
    const code = ok ? exitCodes.ok : exitCodes.negative;
    return { document: { ok, findings }, text: (width) => textOf(findings, width), code };
  });
}

/** Formats findings for a terminal. */
export function textOf(findings: readonly Finding[], width?: number): string[] {
  if (findings.length === 0) return ["Nothing found."];
  const margin = " ".repeat(MARGIN);
  return findings.flatMap(({ id, level, what, hint }) => [
    ...wrapLine(`${level.padEnd(7)} ${id}  ${requote(what)}`, MARGIN, width),
    // SQL that is broken across lines may not run.
    ...wrapLine(margin + hint, MARGIN, hint.startsWith("Run: ") ? undefined : width),
  ]);
}

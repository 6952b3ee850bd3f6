import {
  configure,
  getAnsiColorFormatter,
  getJsonLinesFormatter,
  getLogLevels,
  getTextFormatter,
  type LogLevel,
  type TextFormatter,
} from "@logtape/logtape";
import { escapeControls, escapedLines, escapeEachLine } from "../util/escape.ts";
import { isLoggingSetUp, markConfigAsStderr } from "../util/log.ts";
import { UsageError } from "./exit_codes.ts";
import { hasColors, isTerminal, printVerbatimNotice } from "./output.ts";
import process from "node:process";
import { inspect } from "node:util";

/** Reads `OWED_LOG`: the lowest level that is shown, or null for none. */
export function logLevel(): LogLevel | null {
  const given = process.env.OWED_LOG || "info";
  const name = given.trim().toLowerCase();
  if (name === "off") return null;
  const levels: readonly string[] = getLogLevels();
  const level = name === "warn" ? "warning" : name;
  if (levels.includes(level)) return level as LogLevel;
  throw new UsageError(`Cannot use OWED_LOG="${given}": expected one of ${levels.join(", ")}, off`);
}

/**
 * Sends all logs, including the application's, to stderr: text on a terminal, JSON lines otherwise. Does nothing if the
 * application has configured LogTape.
 */
export async function configureLogging(level: LogLevel | null): Promise<void> {
  if (isLoggingSetUp()) return;
  const format = formatter();
  await configure({
    sinks: { stderr: (record) => printVerbatimNotice(format(record).trimEnd()) },
    loggers: [
      { category: [], lowestLevel: level, sinks: ["stderr"] },
      { category: ["logtape", "meta"], lowestLevel: "warning", parentSinks: "override", sinks: ["stderr"] },
    ],
  });
  markConfigAsStderr();
}

function formatter(): TextFormatter {
  if (!isTerminal(process.stderr)) {
    const json = getJsonLinesFormatter();
    return (record) => escapeEachLine(json(record));
  }
  const options = { timestamp: "time", timeZone: null, category: ".", value: String } as const;
  const text = hasColors(process.stderr) ? getAnsiColorFormatter(options) : getTextFormatter(options);
  // Escapes the record rather than the line, whose colours must stay.
  return (record) => {
    const { hint } = record.properties;
    const parts = typeof hint === "string" ? withHint(record.message, hint) : record.message;
    return text({ ...record, category: record.category.map(escapeControls), message: parts.map(escapedPart) });
  };
}

/** A message's parts alternate between text and values, and end with text. */
function withHint(parts: readonly unknown[], hint: string): unknown[] {
  return [...parts.slice(0, -1), `${parts.at(-1)}. ${hint}`];
}

/** An object or a stack trace may take several lines. They are indented, so that none can pass for a record. */
function escapedPart(part: unknown): string {
  if (typeof part === "string" && !/\n +at /.test(part)) return escapeControls(part);
  return escapedLines(typeof part === "string" ? part : inspect(part)).join("\n  ");
}

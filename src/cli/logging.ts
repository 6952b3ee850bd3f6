import {
  configure,
  getAnsiColorFormatter,
  getJsonLinesFormatter,
  getLogLevels,
  getTextFormatter,
  type LogLevel,
  type TextFormatter,
} from "@logtape/logtape";
import { isLoggingSetUp } from "../util/log.ts";
import { UsageError } from "./exit_codes.ts";
import { hasColors, isTerminal, printNotice } from "./output.ts";
import process from "node:process";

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
    sinks: { stderr: (record) => printNotice(format(record).trimEnd()) },
    loggers: [
      { category: [], lowestLevel: level, sinks: ["stderr"] },
      { category: ["logtape", "meta"], lowestLevel: "warning", parentSinks: "override", sinks: ["stderr"] },
    ],
  });
}

function formatter(): TextFormatter {
  if (!isTerminal(process.stderr)) return getJsonLinesFormatter();
  const options = { timestamp: "time", timeZone: null, category: ".", value: "bare" } as const;
  return hasColors(process.stderr) ? getAnsiColorFormatter(options) : getTextFormatter(options);
}

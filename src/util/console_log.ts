/** Prints the warnings and errors that no LogTape configuration covers. */
import process from "node:process";
import { readVariable } from "./environment.ts";
import { escapeControls, escapedLines } from "./escape.ts";
import { isError } from "./realm.ts";
import { isDeclaredTest } from "./test_mode.ts";

/** The values of a record's `{placeholders}`. `hint` says what to do next. */
export type Properties = Readonly<Record<string, unknown>>;

const REPEAT_INTERVAL_MS = 60_000;

/** The properties that tell one problem from another. Ids and counts differ between repeats of the same problem. */
const SUBJECTS = [
  ...["receiver", "consumer", "event", "lane", "address", "broker", "topic", "stream", "group", "queue", "loop"],
  ...["status", "outcome", "error", "location", "why", "because", "what", "warning"],
];

/** Bounds the memory when receivers log messages that are all different. */
const MAX_PROBLEMS = 1000;

const problems = new Map<string, { readonly printedAt: number; omitted: number }>();

let isBypassing = false;

/**
 * Runs synchronous code whose records will not be repeated, so they must not be omitted as repeats of similar ones.
 * Only a line that was itself printed in the last minute is omitted, because a program may open an outbox per request.
 */
export function bypassThrottle(log: () => void): void {
  const wasBypassing = isBypassing;
  isBypassing = true;
  try {
    log();
  } finally {
    isBypassing = wasBypassing;
  }
}

/** Writes a record to stderr, at most once a minute for each problem. In a declared test, only with `OWED_LOG`. */
export function printRecord(level: "warn" | "error", template: string, properties: Properties): void {
  if (!isShown(level, !isDeclaredTest())) return;
  const key = isBypassing
    ? linesOf(template, properties).join("\n")
    : [template, ...SUBJECTS.map((name) => textOf(properties[name]))].join("\n");
  const last = problems.get(key);
  const now = performance.now();
  if (last !== undefined && now - last.printedAt < REPEAT_INTERVAL_MS) return void last.omitted++;
  if (problems.size >= MAX_PROBLEMS) problems.clear();
  problems.set(key, { printedAt: now, omitted: 0 });
  writeRecord(level, template, properties, last?.omitted);
}

/** Writes a record to stderr unconditionally. `omitted` counts the earlier repeats that were not printed. */
export function writeRecord(level: "warn" | "error", template: string, properties: Properties, omitted = 0): void {
  const [first, ...rest] = linesOf(template, properties);
  const repeats = omitted > 0 ? ` (${omitted} more like this were not printed)` : "";
  const line = escapeControls(`owed ${level === "warn" ? "warning" : "error"}: ${first}${repeats}`);
  // Without a listener, Node ends the process when stderr is a closed pipe. Some hosts have no such stream.
  if (process.stderr?.listenerCount?.("error") === 0) process.stderr.on("error", () => {});
  // A stack trace is indented, so that none of its lines can pass for a record.
  console[level]([line, ...rest.flatMap(escapedLines)].join("\n  "));
}

/** Fills in the placeholders, and adds the hint to the first line. */
function linesOf(template: string, properties: Properties): string[] {
  const fill = (text: string): string =>
    text.replace(/\{(\w+)\}/g, (placeholder, name) => name in properties ? textOf(properties[name]) : placeholder);
  const [first, ...rest] = template.split("\n").map(fill);
  const hint = properties.hint === undefined ? "" : `. ${textOf(properties.hint)}`;
  return [first + hint, ...rest];
}

/** Whether `OWED_LOG` includes this level; `byDefault` if it is unset. */
export function isShown(level: "warn" | "error", byDefault: boolean): boolean {
  const lowest = readVariable("OWED_LOG")?.trim().toLowerCase();
  if (!lowest) return byDefault;
  return lowest === "error" ? level === "error" : lowest !== "off" && lowest !== "fatal";
}

function textOf(value: unknown): string {
  try {
    return typeof value === "object" && !isError(value) ? JSON.stringify(value) : String(value);
  } catch {
    return "(unprintable)";
  }
}

import { Console } from "node:console";
import process from "node:process";
import { findSimilar } from "@optique/core/suggestion";
import { formatAge } from "../util/duration.ts";
import { escapeControls } from "../util/escape.ts";

/** One line or several. A line feed inside a line is data, and is escaped. */
export type Lines = string | readonly string[];

/** The methods of `console` that write to stdout. Under Bun and Deno, they bypass `process.stdout.write`. */
const PRINTING_METHODS = [
  ["log", "info", "debug", "dir", "dirxml", "table", "count", "countReset"],
  ["group", "groupCollapsed", "groupEnd", "time", "timeLog", "timeEnd"],
].flat();

/** The real `write` of stdout, while that is reserved. */
let reservedWrite: typeof process.stdout.write | undefined;

/** Sends what the application prints to stderr, so that stdout holds only the command's result. */
export function reserveStdout(): Disposable {
  const { stdout, stderr } = process;
  const { write } = stdout;
  const methodsOf = (source: object): object =>
    Object.fromEntries(PRINTING_METHODS.map((name) => [name, Reflect.get(source, name)]));
  const original = methodsOf(console);
  reservedWrite = write.bind(stdout);
  stdout.write = stderr.write.bind(stderr);
  Object.assign(console, methodsOf(new Console(stderr)));
  return {
    [Symbol.dispose]() {
      reservedWrite = undefined;
      stdout.write = write;
      Object.assign(console, original);
    },
  };
}

/** Writes lines to stdout, with their control characters escaped. Resolves once they are flushed. */
export async function printLines(lines: Lines): Promise<void> {
  await printVerbatim(textOf(lines));
}

/** Writes text that holds no stored data, such as help or SQL, to stdout unescaped. Resolves once it is flushed. */
export async function printVerbatim(text: string): Promise<void> {
  await new Promise<void>((resolve, reject) => {
    const write = reservedWrite ?? process.stdout.write.bind(process.stdout);
    write(`${text}\n`, (error) => {
      // A closed pipe (`| head`) is not an error.
      if (error && (error as { code?: unknown }).code !== "EPIPE") reject(error);
      else resolve();
    });
  });
}

/** Writes lines to stderr, with their control characters escaped. */
export function printNotice(lines: Lines): void {
  printVerbatimNotice(textOf(lines));
}

/** Writes text to stderr unescaped. Avoids `console.error` on a terminal, where Bun colours it red. */
export function printVerbatimNotice(text: string): void {
  if (process.stderr.isTTY) process.stderr.write(`${text}\n`);
  else console.error(text);
}

function textOf(lines: Lines): string {
  return [lines].flat().map(escapeControls).join("\n");
}

/** Formats the time since `date`. `now` is in milliseconds since 1970. */
export function ageOf(date: Date, now: number): string {
  return formatAge((now - date.getTime()) / 1000);
}

/** A recorded error in one line, for a table. */
export function errorLineOf(error: string | null): string {
  return error === null ? "-" : error.trim().replaceAll(/\s*\n\s*/g, " ");
}

/** Formats a count with its singular or plural noun. */
export function pluralize(count: number, one: string, many: string): string {
  return `${count} ${count === 1 ? one : many}`;
}

/** Returns a " (did you mean ...?)" suffix, or an empty string if no name is similar. */
export function didYouMean(written: string, names: Iterable<string>, what = ""): string {
  const [nearest] = findSimilar(written, names);
  return nearest === undefined ? "" : ` (did you mean ${what}"${nearest}"?)`;
}

type Stream = { readonly isTTY?: boolean; readonly columns?: number };

/** Whether the stream is a TTY. */
export function isTerminal(stream: Stream): boolean {
  return stream.isTTY === true;
}

/** Whether to write colours: on a terminal, unless NO_COLOR is set to anything. */
export function hasColors(stream: Stream): boolean {
  return isTerminal(stream) && !process.env.NO_COLOR;
}

/** The terminal's width in columns, if known. */
export function widthOf(stream: Stream): number | undefined {
  return isTerminal(stream) && (stream.columns ?? 0) > 20 ? stream.columns : undefined;
}

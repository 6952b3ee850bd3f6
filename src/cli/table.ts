// Fits output to the terminal. Numbers, ids and the first column are never truncated, since users copy them into the
// next command. All widths are terminal columns: CJK characters and emoji take two, combining marks none.
// Text is escaped before it is measured, because escapes take columns too.
import stringWidth from "string-width";
import wrapAnsi from "wrap-ansi";
import { escapeControls } from "../util/escape.ts";

/** Options of {@linkcode formatTable}. */
export interface FormatTableOptions {
  /** Line width. Default: unlimited. */
  readonly width?: number | undefined;
  /** Indexes of text columns that may be truncated in the middle. */
  readonly shrinks?: readonly number[];
  /** A final free-text column, header first. It is truncated at the end, or moved below its row if space is short. */
  readonly sentences?: readonly string[];
}

const GAP = "  ";
/** Minimum width of a truncated column. */
const MIN_COLUMN_WIDTH = 12;
/** With less space than this, free text gets its own line. */
const MIN_TEXT_WIDTH = 24;

/** Formats a table. The first column and text columns are left-aligned, the others right-aligned. */
export function formatTable(
  head: readonly string[],
  rows: readonly (readonly string[])[],
  { width = Infinity, shrinks = [], sentences }: FormatTableOptions = {},
): string[] {
  const all = [head, ...rows].map((row) => row.map(escapeControls));
  const widths = widthsOf(all, width, shrinks);
  const left = width - totalOf(widths) - GAP.length;
  return all.flatMap((row, index) => {
    const lines = linesOf(row, widths, shrinks);
    if (sentences === undefined) return lines.map((line) => line.trimEnd());
    const sentence = escapeControls(sentences[index]!);
    return left >= MIN_TEXT_WIDTH
      ? lines.with(-1, lines.at(-1) + GAP + truncateEnd(sentence, left))
      : [...lines, GAP + truncateEnd(sentence, width - GAP.length)];
  });
}

function widthsOf(all: readonly (readonly string[])[], width: number, shrinks: readonly number[]): number[] {
  const widths = all[0]!.map((_, column) => Math.max(...all.map((row) => stringWidth(row[column]!))));
  while (totalOf(widths) > width) {
    const widest = shrinks.toSorted((a, b) => widths[b]! - widths[a]!)[0];
    if (widest === undefined || widths[widest]! <= MIN_COLUMN_WIDTH) break;
    widths[widest]!--;
  }
  const available = widths[0]! + width - totalOf(widths);
  if (available >= widths[0]!) return widths;
  // Size the column for the keys that fit. Longer keys get their own line, above the rest of their row.
  const fitting = all.map((row) => stringWidth(row[0]!)).filter((length) => length <= available);
  return [Math.max(stringWidth(all[0]![0]!), ...fitting), ...widths.slice(1)];
}

function linesOf(
  [first, ...rest]: readonly string[],
  [keyWidth, ...widths]: readonly number[],
  texts: readonly number[],
): string[] {
  const cells = rest.map((cell, n) => {
    const width = widths[n]!;
    const text = truncateMiddle(cell, width);
    return texts.includes(n + 1) ? text + padding(text, width) : padding(text, width) + text;
  });
  const line = (key: string): string => [key + padding(key, keyWidth!), ...cells].join(GAP);
  return stringWidth(first!) > keyWidth! ? [first!, line("")] : [line(first!)];
}

function totalOf(widths: readonly number[]): number {
  return widths.reduce((sum, width) => sum + width, GAP.length * (widths.length - 1));
}

/** Wraps a line between words with a hanging indent. Its first `indent` characters, the label, are never broken. */
export function wrapLine(text: string, indent: number, width = Infinity): string[] {
  const line = escapeControls(text);
  if (width - indent < MIN_TEXT_WIDTH || stringWidth(line) <= width) return [line];
  return wrapAnsi(line.slice(indent), width - indent).split("\n")
    .map((part, index) => (index === 0 ? line.slice(0, indent) : " ".repeat(indent)) + part);
}

function truncateMiddle(text: string, width: number): string {
  if (stringWidth(text) <= width) return text;
  const graphemes = graphemesOf(text);
  const tail = takeColumns(graphemes.toReversed(), Math.floor((width - 1) / 2)).reverse().join("");
  return `${takeColumns(graphemes, width - 1 - stringWidth(tail)).join("")}…${tail}`;
}

function truncateEnd(text: string, width: number): string {
  return stringWidth(text) <= width ? text : `${takeColumns(graphemesOf(text), width - 1).join("")}…`;
}

function graphemesOf(text: string): string[] {
  return Array.from(new Intl.Segmenter().segment(text), ({ segment }) => segment);
}

/** The longest prefix that fits in `width`. */
function takeColumns(graphemes: readonly string[], width: number): string[] {
  let used = 0;
  const end = graphemes.findIndex((grapheme) => (used += stringWidth(grapheme)) > width);
  return graphemes.slice(0, end < 0 ? undefined : end);
}

function padding(text: string, width: number): string {
  return " ".repeat(Math.max(0, width - stringWidth(text)));
}

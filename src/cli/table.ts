// Fits output to the terminal. Numbers, ids and the first column are never truncated, since users copy them into the
// next command. All widths are terminal columns: CJK characters and emoji take two, combining marks none.
// Text is escaped before it is measured, because escapes take columns too.
import stringWidth from "string-width";
import wrapAnsi from "wrap-ansi";
import { shellWord } from "../util/command_line.ts";
import { escapeControls } from "../util/escape.ts";

/** Options of {@linkcode formatTable}. */
export interface FormatTableOptions {
  /** Line width. Default: unlimited. */
  readonly width?: number | undefined;
  /** Indexes of text columns that may be truncated in the middle. */
  readonly shrinks?: readonly number[];
  /** Indexes of columns whose cells other commands take as arguments. They are quoted for a shell. */
  readonly pasted?: readonly number[];
  /**
   * A final free-text column, header first. It is moved below its row if space is short, and truncated in the middle,
   * because an error ends with its cause.
   */
  readonly sentences?: readonly string[];
}

/** A cell's text, and how it is written. */
interface Cell {
  readonly text: string;
  readonly write: (text: string) => string;
}

const GAP = "  ";
/** Stands for a null cell. */
const ABSENT = "-";
/** Minimum width of a truncated column. */
const MIN_COLUMN_WIDTH = 12;
/** A sentence that would be cut to less than this gets its own line. Half of it holds an error's last cause. */
const MIN_SENTENCE_WIDTH = 76;
/** With less space than this, text is not wrapped. */
const MIN_TEXT_WIDTH = 24;

/** Formats a table. The first column and text columns are left-aligned, the others right-aligned. */
export function formatTable(
  head: readonly string[],
  rows: readonly (readonly (string | null)[])[],
  { width = Infinity, shrinks = [], pasted = [], sentences }: FormatTableOptions = {},
): string[] {
  const all = [
    head.map((text) => cellOf(text, false)),
    ...rows.map((row) => row.map((text, column) => cellOf(text, pasted.includes(column)))),
  ];
  const widths = widthsOf(all.map((row) => row.map(({ text, write }) => write(text))), width, shrinks);
  const left = width - totalOf(widths) - GAP.length;
  const fitsBeside = left >= MIN_SENTENCE_WIDTH || sentences?.every((one) => stringWidth(escapeControls(one)) <= left);
  return all.flatMap((row, index) => {
    const lines = linesOf(row, widths, shrinks);
    if (sentences === undefined) return lines.map((line) => line.trimEnd());
    const sentence = cellOf(sentences[index]!, false);
    return fitsBeside
      ? lines.with(-1, lines.at(-1) + GAP + truncateMiddle(sentence, left))
      : [...lines, GAP + truncateMiddle(sentence, width - GAP.length)];
  });
}

function cellOf(text: string | null, isPasted: boolean): Cell {
  if (text === null || !isPasted) return { text: text ?? ABSENT, write: escapeControls };
  return { text, write: text === ABSENT ? () => `'${ABSENT}'` : shellWord };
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
  [firstCell, ...rest]: readonly Cell[],
  [keyWidth, ...widths]: readonly number[],
  texts: readonly number[],
): string[] {
  const first = firstCell!.write(firstCell!.text);
  const cells = rest.map((cell, n) => {
    const width = widths[n]!;
    const text = truncateMiddle(cell, width);
    return texts.includes(n + 1) ? text + padding(text, width) : padding(text, width) + text;
  });
  const line = (key: string): string => [key + padding(key, keyWidth!), ...cells].join(GAP);
  return stringWidth(first) > keyWidth! ? [first, line("")] : [line(first)];
}

function totalOf(widths: readonly number[]): number {
  return widths.reduce((sum, width) => sum + width, GAP.length * (widths.length - 1));
}

/** A command, a word in a shell's quotes, or a name in double quotes that has a space. */
const PASTED_TEXT = /[`"]owed |[\s[]'|\s"[^"\s]*\s/;

/**
 * Wraps a line between words with a hanging indent. Its first `indent` characters, the label, are never broken. A line
 * with text to paste is left for the terminal to fold, which adds nothing to a copy.
 */
export function wrapLine(text: string, indent: number, width = Infinity): string[] {
  const line = escapeControls(text);
  if (width - indent < MIN_TEXT_WIDTH || stringWidth(line) <= width) return [line];
  // `wrapAnsi` also normalises Unicode, which would turn a key into another.
  if (PASTED_TEXT.test(line) || line !== line.normalize()) return [line];
  return wrapAnsi(line.slice(indent), width - indent).split("\n")
    .map((part, index) => (index === 0 ? line.slice(0, indent) : " ".repeat(indent)) + part);
}

/** Cuts the text before it is written, because a cut through its quotes would expose the rest to the shell. */
function truncateMiddle({ text, write }: Cell, width: number): string {
  let written = write(text);
  if (stringWidth(written) <= width) return written;
  const graphemes = graphemesOf(text);
  // A control character has no width until it is written, so the count of graphemes is limited too.
  for (let kept = width - 1; kept >= 0 && stringWidth(written) > width; kept--) {
    const half = Math.floor(kept / 2);
    const tail = takeColumns(graphemes.toReversed().slice(0, half), half).reverse();
    const room = kept - Math.max(tail.length, stringWidth(tail.join("")));
    const head = takeColumns(graphemes.slice(0, Math.min(room, graphemes.length - tail.length)), room);
    written = write(`${head.join("")}…${tail.join("")}`);
  }
  return written;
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

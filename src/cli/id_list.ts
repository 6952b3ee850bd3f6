// Parses the ids that an operator pipes to a command, often from psql or a spreadsheet. Delivery ids are plain numbers,
// so a misread list would change the wrong rows. Ambiguous input is therefore rejected: `1,234` could be one id or two,
// and `17<tab>3` could be an id and its attempt count.

import { byId } from "../storage/sql/claimed.ts";
import { UsageError } from "./exit_codes.ts";

/** The kind of id that a list holds. */
export interface IdFormat {
  /** Describes an id, for error messages. */
  readonly expected: string;
  is(text: string): boolean;
  /** Returns the ids that do not exist. Without it, `101 102` is rejected because it could mean 101102. */
  unknown?(ids: readonly string[]): Promise<readonly string[]>;
}

interface Line {
  /** Counted from 1. */
  readonly number: number;
  readonly text: string;
}

const COMMENT = /^\s*#( .*)?$/;
const HEADER = /^\s*["']?\s*((event|delivery)[ _-]?)?ids?\b["']?/i;
const DELIMITER = /[,;\t]/;
/** Numbers below a trillion with spaces between their thousands. */
const SPACED_NUMBERS = /^\d{1,3}( \d{3}){1,3}( \d{1,2}( \d{3}){1,3})*$/;
/** This many ascending values are taken for a list: a table's columns rarely interleave like that. */
const MIN_SORTED_LIST = 5;
const ONE_PER_LINE = "list one id per line, without other columns or thousands separators";

/**
 * Reads ids from one column with an optional header, from a list, or from a JSON array.
 *
 * @throws {UsageError} naming the first line that is invalid or could mean other ids
 */
export async function parseIdList(input: string, format: IdFormat): Promise<string[]> {
  const isArray = /^\[.*\]$/s.test(input.trim());
  const entries = isArray ? elementsOf(input) : rowsOf(input);
  const ids = entries.flatMap(valuesOf).map((value) => value.toLowerCase());
  const isSorted = ids.length >= MIN_SORTED_LIST && ids.every((id, i) => i === 0 || byId(ids[i - 1]!, id) < 0);
  for (const line of entries) {
    const values = valuesOf(line);
    const wrong = values.find((value) => !format.is(value.toLowerCase()));
    if (wrong !== undefined) reject({ ...line, text: wrong }, ` where ${format.expected}, was expected`);
    if (values.length > 1 && await couldBeFormattedNumber(line, format)) {
      reject(line, ", which could be one number or several");
    }
    const isTable = values.length > 1 && couldBeColumns(line, entries.length, isSorted);
    if (isTable || isInOtherColumn(line, entries[0]!)) reject(line, ", which looks like a row with a second column");
  }
  return ids;
}

function rowsOf(input: string): Line[] {
  const [first, ...rest] = linesOf(input).filter((line) => !COMMENT.test(line.text) && hasValue(line));
  if (first === undefined) return [];
  const rows = [{ ...first, text: first.text.replace(HEADER, "") }, ...rest].filter(hasValue);
  // A list that continues over several lines ends each but the last with a comma.
  const isContinued = rows.length > 1 && valuesOf(rows[0]!).length > 1 &&
    rows.every(({ text }, index) => text.trimEnd().endsWith(",") === index < rows.length - 1);
  return isContinued ? split(rows, (text) => text.split(/,\s+/)) : rows;
}

function elementsOf(array: string): Line[] {
  const lines = linesOf(array.replace("[", "").trimEnd().slice(0, -1));
  return split(lines, (text) => text.match(/("[^"]*"|'[^']*'|[^,])+/g) ?? []);
}

function linesOf(input: string): Line[] {
  return input.split(/\r*\n|[\r\u2028\u2029]/).map((text, index) => ({ number: index + 1, text }));
}

function split(lines: readonly Line[], partsOf: (text: string) => string[]): Line[] {
  return lines.flatMap(({ number, text }) => partsOf(text).map((part) => ({ number, text: part.trim() }))).filter(
    hasValue,
  );
}

function valuesOf({ text }: Line): string[] {
  return unquoted(text).match(/[^\s,;]+/g) ?? [];
}

function hasValue(line: Line): boolean {
  return valuesOf(line).length > 0;
}

function unquoted(text: string): string {
  return text.replaceAll(/["']/g, "");
}

/** Whether the separators between a line's values could be thousands or decimal separators. */
async function couldBeFormattedNumber(line: Line, { unknown }: IdFormat): Promise<boolean> {
  const text = unquoted(line.text.replaceAll(/["'] +["']/g, ", "));
  if (text.includes("-")) return false; // UUIDs
  if (/\d([,;]+|[^\S \t])\d/.test(text)) return true;
  const spaced = text.split(/[,;\t]| {2,}/).filter((field) => SPACED_NUMBERS.test(field.trim())).join();
  if (spaced === "") return false;
  // `1 234` is far more likely one id than two, even if that delivery no longer exists.
  if (unknown === undefined || / 0|\b\d\d? /.test(spaced) || /["']\d+ \d/.test(line.text)) return true;
  // `101 102` may be two ids from `echo $ids`, or 101102 from a spreadsheet. It is taken as two only if both exist in
  // the database and 101102 does not.
  const joined = [...new Set(spaced.replaceAll(/ (?=\d{3})/g, "").match(/\d+/g))];
  return (await unknown(joined)).length < joined.length || (await unknown(spaced.match(/\d+/g)!)).length > 0;
}

/** Whether a line's several values could be the cells of a table's row. */
function couldBeColumns({ text }: Line, lines: number, isSorted: boolean): boolean {
  if (lines === 1) return !isSorted && text.trim().includes("\t");
  // Exported tables have delimiters or padding. Single spaces come from `echo` or `xargs`, but may precede a count.
  const hasUuids = text.includes("-");
  return /[,;\t]| {2}/.test(text.trim()) || !(isSorted || hasUuids);
}

/** Detects a table in which each row fills only one of its columns. */
function isInOtherColumn(line: Line, first: Line): boolean {
  const [cells, firstCells] = [line.text.split(DELIMITER), first.text.split(DELIMITER)];
  const isFilled = (cell: string): boolean => /\w/.test(cell);
  return cells.length === firstCells.length && cells.findIndex(isFilled) !== firstCells.findIndex(isFilled);
}

function reject({ number, text }: Line, problem: string): never {
  const found = JSON.stringify(text.slice(0, 80));
  throw new UsageError(`line ${number} of the standard input has ${found}${problem}; ${ONE_PER_LINE}`);
}

import assert from "node:assert/strict";
import { shellWord } from "../../src/util/command_line.ts";

const FORBIDDEN_IN_NAMES = "\x01\x07\b\t\r\x1b\x7f";
const ALLOWED_IN_NAMES = "\x85\x9b\u2028\u2029\u061c\u200f\u202e\u2066";

/** Marks each character, which tells it from the line breaks and cursor movements of the output itself. */
const marked = (characters: string): string => `${[...characters].map((one) => `~${one}`).join("")}~.`;

/** The worst name that a declaration accepts. */
export const NAME: string = marked(ALLOWED_IN_NAMES);
/** Text with every kind of control character but the line feed, which errors may keep. */
export const ERROR: string = marked(FORBIDDEN_IN_NAMES + ALLOWED_IN_NAMES);
/** Text with every kind of control character. */
export const TEXT: string = `~\n${ERROR}`;

const JSON_ESCAPES = /~\\+u0085~\\+u009b~\\+u2028~\\+u2029~\\+u061c~\\+u200f~\\+u202e~\\+u2066~/;
/** A value that is offered for pasting has a shell's escapes instead. */
const SHELL_ESCAPES = shellWord(NAME).slice(1, -1);

/** Asserts that the output shows one of the texts above, and only with escapes. */
export function assertEscaped(output: string, what: string): void {
  assertNoControls(output, what);
  assert.ok(JSON_ESCAPES.test(output) || output.includes(SHELL_ESCAPES), `${what}: ${output}`);
}

/** Asserts that no control character of the texts above is in the output. */
export function assertNoControls(output: string, what: string): void {
  assert.doesNotMatch(output, /~[\p{Cc}\p{Zl}\p{Zp}\p{Cf}]/u, `${what}: ${JSON.stringify(output)}`);
}

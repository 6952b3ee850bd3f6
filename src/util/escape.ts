// Users' text can move a terminal's cursor, forge a line or reorder its surroundings. Each kind of output escapes it
// where it is written, so other code needs no escaping of its own.

/** C0, DEL, C1, the line and paragraph separators, and the characters that change the direction of text. */
export const CONTROL_CHARACTERS: RegExp = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;
const SHORT_ESCAPES: Readonly<Record<string, string>> = { "\n": "\\n", "\r": "\\r", "\t": "\\t" };

/** Writes control characters as JSON escapes, so a line of JSON keeps its values. Escaping twice changes nothing. */
export function escapeControls(line: string): string {
  return line.replaceAll(
    CONTROL_CHARACTERS,
    (control) => SHORT_ESCAPES[control] ?? `\\u${control.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

/** Splits text such as an error into escaped lines. CRLF ends a line too, and tabs that indent one become spaces. */
export function escapedLines(text: string): string[] {
  return text.split(/\r?\n/).map((line) => escapeControls(line.replace(/^\t+/, (tabs) => "    ".repeat(tabs.length))));
}

/** Like {@linkcode escapeControls}, but keeps the lines: for indented JSON and stack traces. */
export function escapeEachLine(text: string): string {
  return escapedLines(text).join("\n");
}

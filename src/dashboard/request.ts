import type { Core, Outbox } from "../core.ts";
import { parsePastTime } from "../util/instant.ts";
import { BODY_CONSUMED, readBody } from "../util/request_body.ts";
import { ID_FIELDS } from "./ids.ts";
import type { Seal } from "./seal.ts";

const MAX_FORM_BYTES = 16_384;
const MAX_PREVIEW_BYTES = 32 * 1024 * 1024;
const TOO_LARGE = "The form is too large. Shorten its text.";

/** Pages whose query is typed by hand, and is therefore trimmed. */
const FILTERED_PAGES = ["events", "deliveries", "messages", "targets", "erase", "previewErasure"];
/** Outer whitespace, also inside quotes. */
const PADDED = /^"*\s|\s"*$/;

/** Query parameters or form fields. Empty ones are omitted. */
export type Fields = Readonly<Record<string, string | undefined>>;

/** An authorized request. */
export interface PageContext {
  readonly outbox: Outbox;
  readonly core: Core;
  readonly fields: Fields;
  readonly actor: string;
  readonly readOnly: boolean;
  /** The database's time, from which ages are measured. */
  readonly nowMs: number;
  readonly seal: Seal;
}

/** An error whose message is meant for the user. */
export class RequestError extends Error {
  override readonly name = "RequestError";
  readonly status: 400 | 403 | 404 | 413;
  /** The form field at fault, if known. */
  readonly field: string | undefined;

  constructor(status: RequestError["status"], message: string, field?: string) {
    super(message);
    this.status = status;
    this.field = field;
  }
}

/** Whether the user can fix the error by changing a form. */
export function isBadInput(error: unknown): error is RequestError {
  return error instanceof RequestError && error.status === 400;
}

/** Reads the query and any form body. The query wins, so a form cannot change the selection that was previewed. */
export async function readFields(request: Request, { allowsPreview = false } = {}): Promise<Fields> {
  const maxBytes = MAX_FORM_BYTES + (allowsPreview ? MAX_PREVIEW_BYTES : 0);
  const body = request.method === "POST" ? await readForm(request, maxBytes) : "";
  if (body.replace(/(^|&)preview=[^&]*/, "").length > MAX_FORM_BYTES) throw new RequestError(413, TOO_LARGE);
  const form = new URLSearchParams(body);
  // If it were omitted like other empty fields, the action would apply to rows outside the preview.
  if (form.get("preview") === "") throw new RequestError(400, "The preview is empty. Preview the action again.");
  const query = new URL(request.url).searchParams;
  const isFiltered = FILTERED_PAGES.includes(query.get("page") ?? "");
  // A list submits one `delivery` for each selected row.
  for (const source of [form, query]) source.set("delivery", source.getAll("delivery").join(","));
  const entries = [...form, ...query].map(([name, value]) => [name, isFiltered ? readFilter(value) : value] as const)
    .filter(([, value]) => value !== "");
  if (entries.some(([, value]) => value.includes("\0"))) {
    throw new RequestError(400, "Remove the NUL character from the input.");
  }
  const fields = Object.fromEntries(entries);
  for (const [name, { read }] of Object.entries(ID_FIELDS)) {
    if (fields[name]) fields[name] = read(fields[name]) ?? fields[name];
  }
  return fields;
}

async function readForm(request: Request, maxBytes: number): Promise<string> {
  const body = request.bodyUsed ? "consumed" : await readBody(request, maxBytes);
  if (body === "too large") throw new RequestError(413, TOO_LARGE);
  if (body === "consumed") throw new RequestError(400, `Cannot read the form: ${BODY_CONSUMED}.`);
  return body.toString();
}

/** Quotes a value that really has outer whitespace, so that it survives trimming. */
export function quoteFilter(value: string): string {
  return PADDED.test(value) ? `"${value}"` : value;
}

/** Trims typed text, and reverses {@linkcode quoteFilter}. Other quotes are part of the value. */
export function readFilter(text: string): string {
  const trimmed = text.trim();
  const inner = /^"(.*)"$/s.exec(trimmed)?.[1] ?? "";
  return PADDED.test(inner) ? inner : trimmed;
}

/** Returns a field, or rejects the request if it is missing. */
export function required(fields: Fields, name: string): string {
  const value = fields[name];
  if (value === undefined) throw new RequestError(400, `The field "${name}" is required.`, name);
  return value;
}

/** Rejects a field in which `readFields` found no id, because an operation's own error is written for developers. */
export function requireIds(fields: Fields): void {
  for (const [name, { read, problem }] of Object.entries(ID_FIELDS)) {
    const text = fields[name];
    if (text !== undefined && read(text) !== text) throw new RequestError(400, problem, name);
  }
}

/** Reads the fields `since` and `until`, each a timestamp or an age such as `2h`. */
export function periodOf({ fields, nowMs }: PageContext): { since: Date | undefined; until: Date | undefined } {
  const [since, until] = ["since", "until"].map((name) => {
    const text = fields[name];
    const date = text === undefined ? undefined : parsePastTime(text, nowMs);
    if (text === undefined || date) return date;
    throw new RequestError(400, `"${text}" is not a time. Write it like 2h, 30 min or 2026-01-31 14:30.`, name);
  });
  if (since && until && since > until) {
    throw new RequestError(400, '"From" is later than "Before". Swap them.', "since");
  }
  return { since, until };
}

/** Reads a field that must be one of a menu's values, in any case. */
export function choiceOf<Value extends string>(
  fields: Fields,
  name: string,
  choices: Readonly<Record<Value, string>>,
): Value | undefined {
  const value = fields[name]?.toLowerCase();
  if (value === undefined || Object.hasOwn(choices, value)) return value as Value | undefined;
  throw new RequestError(400, `"${fields[name]}" is not a ${name}. Use ${Object.keys(choices).join(", ")}.`, name);
}

/** Runs an operation on user input, reporting its argument validation errors as bad requests. */
export async function withUserInput<T>(operation: () => T | Promise<T>): Promise<T> {
  try {
    return await operation();
  } catch (error) {
    const isInvalid = (error instanceof TypeError || error instanceof RangeError) &&
      error.message.startsWith("Cannot ");
    throw isInvalid ? new RequestError(400, error.message) : error;
  }
}

/** The URL of the page being shown, without the result of the action that led to it. */
export function currentUrl({ fields }: PageContext, changes: Fields = {}): string {
  const noResult = { done: undefined, count: undefined, skipped: undefined, held: undefined, restore: undefined };
  return href(fields.page!, { ...fields, ...noResult, ...changes });
}

/** Links to a page. URLs differ only in their query, so they work under any mount path or proxy prefix. */
export function href(page: string, fields: Fields = {}): string {
  const query = new URLSearchParams({ page });
  for (const [name, value] of Object.entries(fields)) {
    if (value === undefined || name === "page") continue;
    query.set(name, FILTERED_PAGES.includes(page) ? quoteFilter(value) : value);
  }
  return `?${query}`;
}

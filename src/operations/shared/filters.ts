// How operations validate a selection of rows, and split it into batches.
import { rejectSelfDeadlock } from "../../firing/ambient.ts";
import { rejectUnknownOptions, requireCallable, requireFlag, requireInteger, show } from "../../util/validation.ts";
import { byId } from "../../storage/sql/claimed.ts";
import { isDeliveryId } from "../../storage/contract/keys.ts";
import { requireEventId } from "../../util/uuid.ts";
import type { Backend } from "../../storage/contract/backend.ts";

/** Rows per batch. Each batch is one transaction. */
export const BATCH_ROWS = 500;

/** The options that select rows, in any operation. */
const FILTERS: ReadonlySet<string> = new Set([
  "actor",
  "conditions",
  "consumers",
  "correlationId",
  "deliveryIds",
  "error",
  "event",
  "eventId",
  "eventIds",
  "events",
  "fingerprint",
  "key",
  "messageIds",
  "name",
  "reasons",
  "receivers",
  "since",
  "status",
  "statuses",
  "target",
  "topic",
  "until",
]);

/** Throws for an option that is not `allowed`, and for a filter that is undefined. */
export function requireValidOptions(options: object, allowed: readonly string[], operation: string): void {
  rejectUnknownOptions(options, allowed, operation);
  rejectUndefinedFilters(options, operation);
}

/** Throws for a filter that is present but undefined. `target: account.endpoint` would then select every target. */
export function rejectUndefinedFilters(options: object, operation: string): void {
  for (const [name, value] of Object.entries(options)) {
    if (value !== undefined || !FILTERS.has(name)) continue;
    throw new TypeError(`Cannot ${operation}: the filter ${name} is undefined; give it a value, or leave it out`);
  }
}

/** Removes duplicates and splits the list into batches. */
export function batchesOf<T>(list: readonly T[]): T[][] {
  const unique = [...new Set(list)];
  return Array.from(
    { length: Math.ceil(unique.length / BATCH_ROWS) },
    (_, n) => unique.slice(n * BATCH_ROWS, (n + 1) * BATCH_ROWS),
  );
}

/** Splits a selection into index scans: by id if possible, oldest first, and otherwise by receiver. */
export function scansOf(
  receivers: readonly string[] | undefined,
  deliveryIds: readonly string[] | undefined,
): { readonly receiverKey?: string; readonly deliveryIds?: readonly string[] }[] {
  if (deliveryIds !== undefined) return batchesOf(deliveryIds.toSorted(byId)).map((ids) => ({ deliveryIds: ids }));
  if (receivers !== undefined) return [...new Set(receivers)].sort().map((receiverKey) => ({ receiverKey }));
  return [{}];
}

/**
 * Yields the non-empty pages of a scan.
 *
 * @param read returns up to `BATCH_ROWS` rows, after the last one of the previous page
 * @throws the signal's reason when it has aborted before a read
 */
export async function* pagesOf<Row>(
  read: (last: Row | undefined) => Promise<Row[]>,
  signal: AbortSignal | undefined,
): AsyncGenerator<Row[], void> {
  let last: Row | undefined;
  do {
    signal?.throwIfAborted();
    const page = await read(last);
    last = page.length < BATCH_ROWS ? undefined : page.at(-1);
    if (page.length > 0) yield page;
  } while (last !== undefined);
}

/** Validates the options that all changes have, and that the change may start. Call it after validating the rest. */
export function requireCanChange(
  storage: Backend,
  options: { readonly dryRun?: unknown; readonly onProgress?: unknown; readonly signal?: AbortSignal | undefined },
  operation: string,
): void {
  requireFlag(options.dryRun, operation, "dryRun");
  requireCallable(options.onProgress, operation, "onProgress");
  options.signal?.throwIfAborted();
  rejectSelfDeadlock(storage, operation);
}

/** Validates a list of receiver keys. Unregistered keys are allowed, so operators can clean up removed receivers. */
export function requireKeys(keys: unknown, operation: string): asserts keys is readonly string[] | undefined {
  if (keys === undefined) return;
  requireList(keys, operation, "receivers must be a list of their keys");
  for (const key of keys) {
    if (typeof key === "string" && key !== "") continue;
    throw new TypeError(`Cannot ${operation}: receivers must be a list of their keys, one is ${shown(key)}`);
  }
}

/** Validates the name of a fan-out target. */
export function requireTarget(target: unknown, operation: string): asserts target is string | undefined {
  if (target === undefined) return;
  if (typeof target === "string" && target !== "" && !target.includes("\0") && target.isWellFormed()) return;
  throw new TypeError(
    `Cannot ${operation}: target must be a non-empty string, as the receiver's targets function returns it`,
  );
}

/** Validates a list of delivery ids. */
export function requireDeliveryIds(ids: unknown, operation: string): asserts ids is readonly string[] | undefined {
  if (ids === undefined) return;
  requireList(ids, operation, "deliveryIds must be a list of ids");
  for (const id of ids) {
    if (typeof id === "string" && isDeliveryId(id)) continue;
    throw new TypeError(`Cannot ${operation}: a delivery id must be a string of digits, got ${shown(id)}`);
  }
}

/** Validates a list of event ids. */
export function requireEventIds(ids: unknown, operation: string): asserts ids is readonly string[] | undefined {
  if (ids === undefined) return;
  requireList(ids, operation, "eventIds must be a list of ids");
  for (const id of ids) requireEventId(id, operation);
}

/** Validates a row limit. Zero is valid and selects no rows. */
export function requireLimit(limit: unknown): asserts limit is number | undefined {
  if (limit !== undefined) requireInteger(limit, 0, Number.MAX_SAFE_INTEGER, "the option limit");
}

/** Validates a list of statuses or conditions. */
export function requireChoices(list: unknown, choices: readonly string[], operation: string, option: string): void {
  if (list === undefined) return;
  const wrong: unknown[] = Array.isArray(list) ? list.filter((one) => !choices.includes(one)) : [list];
  if (wrong.length === 0) return;
  throw new TypeError(`Cannot ${operation}: ${option} must be a list of ${choices.join(", ")}; got ${shown(wrong[0])}`);
}

/** Validates one status. */
export function requireStatus(status: unknown, choices: readonly string[], operation: string): void {
  if (status === undefined || choices.includes(status as string)) return;
  const names = choices.map(shown);
  throw new TypeError(
    `Cannot ${operation}: status must be ${names.slice(0, -1).join(", ")} or ${names.at(-1)}, got ${shown(status)}`,
  );
}

/** Whether a text shows nothing: it has only whitespace and invisible characters. */
export function isBlank(text: string): boolean {
  return /^[\s\p{Default_Ignorable_Code_Point}]*$/u.test(text);
}

/** Validates the reason that is stored with a cancelled delivery. */
export function requireReason(reason: unknown, operation: string): void {
  if (typeof reason !== "string" || isBlank(reason)) {
    const given = typeof reason !== "string" ? show(reason) : reason === "" ? "an empty text" : "a blank text";
    throw new TypeError(`Cannot ${operation}: reason must be a non-empty string, got ${given}`);
  }
  if (reason.length > 1000 || reason.includes("\0") || !reason.isWellFormed()) {
    throw new TypeError(`Cannot ${operation}: reason must have at most 1000 characters, no NUL and no lone surrogate`);
  }
}

/** Validates a text to search for. */
export function requireText(value: unknown, operation: string, option: string): void {
  if (value === undefined || typeof value === "string" && !value.includes("\0") && value.isWellFormed()) return;
  throw new TypeError(`Cannot ${operation}: ${option} must be a string without NUL or lone surrogates`);
}

function requireList(value: unknown, operation: string, what: string): asserts value is readonly unknown[] {
  if (!Array.isArray(value)) throw new TypeError(`Cannot ${operation}: ${what}, got ${show(value)}`);
}

function shown(value: unknown): string {
  return typeof value === "string" ? JSON.stringify(value.slice(0, 40)) : show(value);
}

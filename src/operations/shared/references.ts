/**
 * A masked key, target, actor or correlation id ends in a reference to the row that holds it, as in
 * `user-[private]#key:0199c3a4-…`. Operations accept that text in place of the value, so an operator can search, unblock
 * and erase without seeing it. A digest would not do: a phone number can be guessed from its digest.
 */
import type { Core } from "../../core.ts";
import { REDACTED } from "../../declaration/redact.ts";
import { ERASED_TEXT, isErased } from "../../storage/contract/erased.ts";
import type { InboxMessage } from "../../storage/contract/inbox.ts";
import type { DeliveryRecord } from "../../storage/contract/records.ts";
import type { StorageTransaction } from "../../storage/contract/transaction.ts";
import { compareStrings } from "../../util/compare.ts";
import { isEventId } from "../../util/uuid.ts";
import { pauseQueries } from "../../storage/sql/queries/pauses.ts";
import { inboxQueries } from "../messages/inbox_queries.ts";
import { messageQueries } from "../messages/queries.ts";

/** The options that take a masked value. */
const FIELDS = ["key", "target", "actor", "correlationId"] as const;

/** A field that can be masked, by the name of its option. */
export type MaskedField = typeof FIELDS[number];

const REFERENCE = new RegExp(`#(${FIELDS.join("|")}):([\\w%.!~*'()/-]+)$`);
/** Keeps the text within the 255 characters that a key may have. */
const MAX_MASKED_LENGTH = 100;
const PAUSE = "pause";

interface PausedTarget {
  readonly receiverKey: string;
  readonly name: string;
  readonly rowId: string;
}

/**
 * Adds the reference to a masked value.
 *
 * @param rowId an event's id, a `messageReference`, or for a target a `deliveryReference` or that of its pause
 */
export function withReference(masked: string, field: MaskedField, rowId: string): string {
  return `${masked.length > MAX_MASKED_LENGTH ? REDACTED : masked}#${field}:${rowId}`;
}

/** Identifies the delivery that holds a target. Its id alone could be guessed by someone who chooses a target's name. */
export function deliveryReference({ eventId, id }: Pick<DeliveryRecord, "eventId" | "id">): string {
  return `${eventId}/${id}`;
}

/** Identifies the message that holds a key. */
export function messageReference({ consumer, messageId }: Pick<InboxMessage, "consumer" | "messageId">): string {
  return `${encodeURIComponent(consumer)}/${encodeURIComponent(messageId)}`;
}

/**
 * The targets that have a pause, each with a reference to it: when it began, and which it is of those that began then.
 * Their number is part of that, so that a reference never passes to another pause when one is removed.
 */
export async function pausedTargets(
  { storage, clock }: Pick<Core, "storage" | "clock">,
  within?: StorageTransaction,
): Promise<PausedTarget[]> {
  const { records } = await storage.queries(pauseQueries).read(clock.now(), within);
  const ofTargets = records.filter(({ target }) => target).sort((a, b) => compareStrings(a.name, b.name));
  return [...Map.groupBy(ofTargets, ({ sinceMs }) => sinceMs)].flatMap(([sinceMs, group]) =>
    group.map(({ target }, index) => ({ ...target!, rowId: `${PAUSE}/${sinceMs}-${index + 1}-${group.length}` }))
  );
}

/** What a masked value refers to. Undefined for any other value. */
export function referenceIn(value: unknown): { field: MaskedField; rowId: string } | undefined {
  const match = typeof value === "string" && value.includes(REDACTED) && REFERENCE.exec(value);
  return match ? { field: match[1] as MaskedField, rowId: match[2]! } : undefined;
}

/**
 * Replaces the masked values among an operation's options with the stored ones. Sends no query if there are none.
 *
 * @throws {RangeError} if one belongs to another option or its row is gone, because it would silently select nothing
 */
export async function unmask<Options extends { readonly [Field in MaskedField]?: unknown }>(
  core: Pick<Core, "storage" | "clock">,
  options: Options,
  operation: string,
  within?: StorageTransaction,
): Promise<Options> {
  for (const field of FIELDS) {
    const reference = referenceIn(options?.[field]);
    if (reference === undefined) continue;
    if (reference.field !== field) {
      throw new RangeError(`Cannot ${operation}: the ${field} is a masked ${reference.field}; give it as that`);
    }
    const stored = await storedValue(core, field, reference.rowId, within);
    if (!stored) {
      throw new RangeError(
        `Cannot ${operation}: the masked ${field} refers to a row that was erased or removed; ` +
          `give the ${field} itself, or copy it from a row that is still listed`,
      );
    }
    options = { ...options, [field]: stored };
  }
  return options;
}

async function storedValue(
  core: Pick<Core, "storage" | "clock">,
  field: MaskedField,
  rowId: string,
  within: StorageTransaction | undefined,
): Promise<string | null | undefined> {
  const { storage, clock } = core;
  if (field === "target") {
    const [eventId, deliveryId = ""] = rowId.split("/");
    if (eventId === PAUSE) return (await pausedTargets(core, within)).find((one) => one.rowId === rowId)?.name;
    const [delivery] = await storage.findDeliveries({ deliveryId }, clock.now(), within);
    return delivery && delivery.eventId === eventId && delivery.target !== ERASED_TEXT ? delivery.target : null;
  }
  if (isEventId(rowId)) {
    const [event] = await storage.findEvents({ ids: [rowId] }, within);
    return event && !isErased(event) ? event[field] : null;
  }
  const [consumer, messageId] = rowId.split("/").map(decodePart);
  if (field !== "key" || !consumer || !messageId) return null;
  const filter = { consumers: [consumer], messageIds: [messageId], limit: 1 };
  const message = (await storage.queries(messageQueries).dead(filter))[0] ??
    (await storage.queries(inboxQueries).ofMessage(messageId, clock.now())).find((row) => row.consumer === consumer);
  return message?.key;
}

function decodePart(part: string): string | undefined {
  try {
    return part.includes("%00") ? undefined : decodeURIComponent(part);
  } catch {
    return undefined;
  }
}

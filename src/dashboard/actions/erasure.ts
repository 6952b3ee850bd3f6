import { createHash } from "node:crypto";
import { REDACTED } from "../../declaration/redact.ts";
import { type Erased, type EraseOptions, eraseWithReceipt, findLeftovers } from "../../operations/erase/erase.ts";
import { isRemainderKind, type Remainder, remainderOf } from "../../operations/erase/remainders.ts";
import { referenceIn, withReference } from "../../operations/shared/references.ts";
import { type Fields, href, type PageContext, RequestError, required } from "../request.ts";
import type { Action, ActionResult, ErasurePreview, RunOptions } from "./action.ts";

/** The fields that name a person. */
export const SUBJECT_FIELDS: readonly string[] = ["key", "actor"];

/**
 * Erases the records of one event, key or actor. With the field `others`, it erases instead the events that such an
 * erasure leaves: the caused ones, or those of one kind of `Remainder`.
 */
export const ERASE: Action = {
  verb: "Erase",
  pastTense: "Erased",
  noun: "record",
  explanation: "Payloads, attribution, error text and stored messages are removed, and owed deliveries are " +
    "cancelled. This cannot be undone.",
  isDestructive: true,
  selectors: ["event", ...SUBJECT_FIELDS, "caused", "others", "receipt"],
  personalSelectors: SUBJECT_FIELDS,
  run: eraseSubject,
};

/** Whether the fields say whose data to erase. */
export function hasSubject({ event, key, actor }: Fields): boolean {
  return (event ?? key ?? actor) !== undefined;
}

/** The event, key or actor in the fields. Selects nothing if there is none. */
export function selectorOf({ event, key, actor }: Fields): Pick<EraseOptions, "eventIds" | "key" | "actor"> {
  if ([event, key, actor].filter(Boolean).length > 1) throw new RequestError(400, "Fill in exactly one field.");
  return key ? { key } : actor ? { actor } : { eventIds: event ? [event] : [] };
}

/** Reads the field `remaining` of a result's URL: what remained when the erasure ended, without ids. */
export function recordedRemainders({ remaining = "" }: Fields): Remainder[] {
  return [...remaining.matchAll(/(\w+)-(\d{1,12})/g)]
    .flatMap(([, kind, count]) => isRemainderKind(kind!) ? [remainderOf(kind, Number(count))] : []);
}

async function eraseSubject(context: PageContext, { limit: _, ...options }: RunOptions): Promise<ActionResult> {
  const { outbox, fields } = context;
  if (!hasSubject(fields) && fields.others !== "caused") {
    const problem = fields.sealed ? "This link has expired. Enter the key or actor again." : "Fill in one field.";
    throw new RequestError(400, problem);
  }
  // A count alone cannot limit an erasure.
  const preview = options.dryRun ? undefined : required(fields, "preview");
  // Derived from the preview, so that a form that is submitted twice gets the same receipt.
  const receipt = preview && (fields.receipt ?? createHash("sha256").update(preview).digest("hex").slice(0, 32));
  const others = await othersOf(context);
  const erased = await eraseWithReceipt(
    outbox,
    {
      ...others ? { eventIds: others.eventIds } : selectorOf(fields),
      includeCaused: fields.caused === "1",
      ...options,
    },
    // An event's own id still finds the events that it caused.
    fields.event && !others ? undefined : receipt,
  );
  const { events, deliveries, cancelled, messages } = erased;
  const count = events + deliveries + messages;
  return {
    count,
    counts: {
      Events: events,
      Deliveries: deliveries,
      "Stored messages": messages,
      "Deliveries to be cancelled": cancelled,
    },
    erasure: { ...erased, others },
    ...receipt && { url: resultUrl(context, count, erased, receipt) },
  };
}

async function othersOf({ outbox, fields }: PageContext): Promise<ErasurePreview["others"]> {
  if (fields.others === undefined) return undefined;
  const { remaining, causedEventIds } = await findLeftovers(outbox, selectorOf(fields), fields.receipt);
  if (fields.others === "caused") {
    return { description: "The events that the erased ones caused.", eventIds: causedEventIds };
  }
  return remaining.find(({ kind }) => kind === fields.others) ?? { description: "None is left.", eventIds: [] };
}

function resultUrl({ fields, seal }: PageContext, count: number, erased: Erased, receipt: string): string {
  const { remaining } = erased;
  const newEventId = remaining.find(({ kind }) => kind === "newEvents")?.eventIds[0];
  // A masked value refers to an event that is now erased. A new event that has the same value takes its place.
  const subjectIn = (field: "key" | "actor"): string | undefined =>
    newEventId && referenceIn(fields[field]) ? withReference(REDACTED, field, newEventId) : fields[field];
  const result = {
    count: String(count),
    remaining: remaining.map(({ kind, count }) => `${kind}-${count}`).join(".") || undefined,
    event: fields.event,
    key: subjectIn("key"),
    actor: subjectIn("actor"),
    caused: fields.caused,
    others: fields.others,
    receipt,
  };
  return href("erased", seal.hide(result, SUBJECT_FIELDS));
}

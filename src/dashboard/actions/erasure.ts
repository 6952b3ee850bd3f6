import { erase } from "../../operations/erase/erase.ts";
import { type PageContext, RequestError, required } from "../request.ts";
import type { Action, ActionResult, RunOptions } from "./action.ts";

/** Erases the records of one event, key or actor. */
export const ERASE: Action = {
  verb: "Erase",
  pastTense: "Erased",
  noun: "record",
  explanation: "Payloads, attribution, error text and stored messages are removed, and owed deliveries are " +
    "cancelled. This cannot be undone.",
  isDestructive: true,
  selectors: ["event", "key", "actor", "caused"],
  run: eraseSubject,
};

async function eraseSubject(
  { outbox, fields }: PageContext,
  { limit: _, ...options }: RunOptions,
): Promise<ActionResult> {
  const { event, key, actor } = fields;
  if ([event, key, actor].filter(Boolean).length !== 1) throw new RequestError(400, "Fill in exactly one field.");
  // A count alone cannot limit an erasure.
  if (!options.dryRun) required(fields, "preview");
  const subject = event ? { eventIds: [event.toLowerCase()] } : key ? { key } : { actor: actor! };
  const erased = await erase(outbox, { ...subject, includeCaused: fields.caused === "1", ...options });
  const { events, deliveries, cancelled, running, messages, unreachable, causedEventIds } = erased;
  return {
    count: events + deliveries + messages,
    counts: {
      Events: events,
      Deliveries: deliveries,
      "Stored messages": messages,
      "Deliveries to be cancelled": cancelled,
      ...running > 0 && { "In use; erase again later": running },
    },
    unreachable,
    causedEventIds,
  };
}

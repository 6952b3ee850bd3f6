/** Gives stored events deliveries, in the caller's transaction. `statements/reopen.ts` explains the locking. */
import type { Instant } from "../../util/instant.ts";
import type { AcceptedEvent } from "../contract/intake.ts";
import type { NewDelivery, Reopened } from "../contract/records.ts";
import type { Run, Session } from "./drivers/client.ts";
import { query, runOn } from "./statements/statement.ts";
import type { Statements } from "./statements/statements.ts";

/** Locks the events that still exist and makes their deliveries owed. */
export async function reopen(
  session: Session,
  statements: Statements,
  wanted: readonly NewDelivery[],
  now: Instant | undefined,
): Promise<Reopened> {
  const run = runOn(session, false);
  const deliveries = await lockEventsOf(run, statements, wanted);
  const [counts] = await query(run, statements.reopen, { deliveries, now });
  return counts!;
}

/** Like `reopen`, but only adds missing deliveries. Returns their number. */
export async function addMissing(
  session: Session,
  statements: Statements,
  wanted: readonly NewDelivery[],
  now: Instant | undefined,
): Promise<number> {
  const run = runOn(session, false);
  const deliveries = await lockEventsOf(run, statements, wanted);
  const [counts] = await query(run, statements.addMissing, { deliveries, now });
  return counts!.added;
}

/** Like `addMissing`, for events fired from SQL. First fills in the columns that come from their definitions. */
export async function acceptEvents(
  session: Session,
  statements: Statements,
  events: readonly AcceptedEvent[],
  wanted: readonly NewDelivery[],
  now: Instant | undefined,
): Promise<void> {
  const run = runOn(session, false);
  const deliveries = ofEvents(wanted, await query(run, statements.acceptEvents, { events }));
  if (deliveries.length > 0) await query(run, statements.addMissing, { deliveries, now });
}

/** Locks the deliveries' events. Returns the deliveries, without those whose event was pruned or erased. */
async function lockEventsOf(run: Run, statements: Statements, wanted: readonly NewDelivery[]): Promise<NewDelivery[]> {
  const eventIds = [...new Set(wanted.map(({ eventId }) => eventId))];
  return ofEvents(wanted, await query(run, statements.lockEvents, { eventIds }));
}

function ofEvents(deliveries: readonly NewDelivery[], events: readonly { readonly id: string }[]): NewDelivery[] {
  const eventIds = new Set(events.map(({ id }) => id));
  return deliveries.filter(({ eventId }) => eventIds.has(eventId));
}

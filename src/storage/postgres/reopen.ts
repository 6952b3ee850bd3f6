import type { Instant } from "../../util/instant.ts";
import type { AcceptedEvent } from "../intake.ts";
import type { NewDelivery } from "../records.ts";
import type { Reopened } from "../storage.ts";
import { deliveriesJson } from "./positional.ts";
import type { Session, Statement } from "./drivers/client.ts";
import { stampOrNull } from "./rows.ts";
import type { Statements } from "./statements/statements.ts";

/** Locks the events that still exist and makes their deliveries owed, in the caller's transaction. */
export async function reopen(
  on: Session,
  { lockEvents, reopen }: Statements,
  wanted: readonly NewDelivery[],
  now: Instant | undefined,
): Promise<Reopened> {
  const deliveries = await lockEventsOf(on, lockEvents, wanted);
  const [row] = await on.run(reopen, [deliveries, stampOrNull(now)], false);
  return { reopened: Number(row![0]), added: Number(row![1]) };
}

/** Like `reopen`, but only adds missing deliveries. Returns their number. */
export async function addMissing(
  on: Session,
  { lockEvents, addMissing }: Statements,
  wanted: readonly NewDelivery[],
  now: Instant | undefined,
): Promise<number> {
  const [row] = await on.run(addMissing, [await lockEventsOf(on, lockEvents, wanted), stampOrNull(now)], false);
  return Number(row![0]);
}

/** Like `addMissing`, but first completes the events, which were fired from SQL. */
export async function acceptEvents(
  on: Session,
  { acceptEvents, addMissing }: Statements,
  events: readonly AcceptedEvent[],
  wanted: readonly NewDelivery[],
  now: Instant | undefined,
): Promise<void> {
  const columns = JSON.stringify(events, ["id", "key", "topic", "retentionSeconds", "deleteWhen", "markedPayload"]);
  const accepted = new Set((await on.run(acceptEvents, [columns], false)).map(([id]) => String(id)));
  const deliveries = wanted.filter(({ eventId }) => accepted.has(eventId));
  if (deliveries.length > 0) await on.run(addMissing, [deliveriesJson(deliveries), stampOrNull(now)], false);
}

/** Returns, as JSON, the deliveries whose events exist and are now locked. */
async function lockEventsOf(on: Session, lockEvents: Statement, wanted: readonly NewDelivery[]): Promise<string> {
  const ids = [...new Set(wanted.map(({ eventId }) => eventId))];
  const existing = new Set((await on.run(lockEvents, [JSON.stringify(ids)], false)).map(([id]) => String(id)));
  return deliveriesJson(wanted.filter(({ eventId }) => existing.has(eventId)));
}

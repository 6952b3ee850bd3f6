import type { Instant } from "../../util/instant.ts";
import { isDeliveryId } from "../shared/keys.ts";
import type { EndedFilter, EndedRecord, FailedFilter, FailedRecord } from "../operations.ts";
import type { Parameter, Row, Session, Statement } from "./drivers/client.ts";
import { instant, stamp, stampOrNull } from "./rows.ts";
import type { Statements } from "./statements/statements.ts";

/** The statement that reads a page of ended rows, and its parameters. */
export function endedOf(
  { ended, endedOf, endedNamed }: Statements,
  { status, receiverKey, deliveryIds, after, limit }: EndedFilter,
): readonly [Statement, readonly Parameter[]] {
  const page = [status, after?.receiverKey ?? "", after?.id ?? "0", limit];
  if (deliveryIds !== undefined) return [endedNamed, [...page, receiverKey ?? null, idsText(deliveryIds)]];
  return receiverKey === undefined ? [ended, page] : [endedOf, [...page, receiverKey]];
}

/** Decodes a row of `ended`, `endedOf` or `endedNamed`. */
export function endedRecordOf(row: Row): EndedRecord {
  const [id, eventId, eventName, receiverKey, target, attempts, completedAt, lastError] = row;
  return {
    id: String(id),
    eventId: String(eventId),
    eventName: eventName === null ? null : String(eventName),
    receiverKey: String(receiverKey),
    target: String(target),
    attempts: Number(attempts),
    completedAt: instant(completedAt),
    lastError: lastError === null ? null : String(lastError),
  };
}

/** Locks the events of dead rows, and makes the rows owed; in the caller's transaction. */
export async function requeue(
  on: Session,
  { lockDead, requeue }: Statements,
  deliveryIds: readonly string[],
  now: Instant | undefined,
): Promise<number> {
  const ids = idsText(deliveryIds);
  const locked = (await on.run(lockDead, [ids], false)).map(([id]) => String(id));
  if (locked.length === 0) return 0;
  return (await on.run(requeue, [ids, stampOrNull(now), JSON.stringify(locked)], false)).length;
}

/** Encodes delivery ids as JSON. Drops malformed ones, which match no row and would fail the cast. */
export function idsText(ids: readonly string[]): string {
  return JSON.stringify(ids.filter(isDeliveryId));
}

/** The parameters of `failed`. */
export function failedOf({ receiverKey, after, limit }: FailedFilter): readonly Parameter[] {
  const from = after === undefined
    ? [receiverKey ?? "", "-infinity", "0"]
    : [after.receiverKey, stamp(after.availableAt), after.id];
  return [...from, limit, receiverKey ?? null];
}

/** Decodes a row of `failed`: the columns of `ended`, with the due time instead of the completion time. */
export function failedRecordOf(row: Row): FailedRecord {
  const { completedAt: availableAt, ...record } = endedRecordOf(row);
  return { ...record, availableAt };
}

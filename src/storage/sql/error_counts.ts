/** Counts failures by their error's text. */
import type { DeliverySearch } from "../contract/delivery_log.ts";
import type { ErrorCount, ErrorCounts } from "../contract/samples.ts";
import { byId } from "./claimed.ts";
import { epochMs, integer, nullable, text } from "./columns.ts";
import { selectNewest } from "./delivery_search.ts";
import type { Dialect } from "./dialect.ts";
import { endedOrAvailableAt } from "./fragments.ts";
import { NewestMatches } from "./newest_matches.ts";
import type { Reader } from "./reader.ts";
import type { Read } from "./runner.ts";
import { raw, sql } from "./template.ts";

/** A group of deliveries or messages with the same error; see `ErrorCount`. */
export interface ErrorGroup extends Pick<ErrorCounts, "owner" | "status"> {
  readonly error: string | null;
  readonly target: string;
  readonly count: number;
  readonly firstMs: number;
  readonly lastMs: number;
  readonly exampleId: string;
}

/** Implements `BackendDeliveryLog.errorCounts`. Each batch continues below the lowest id of the one before. */
export async function* deliveryErrorCounts(
  reader: Reader,
  db: Dialect,
  receiverKey: string | undefined,
  batchRows: number,
): AsyncGenerator<ErrorCounts[]> {
  const receiverKeys = receiverKey === undefined ? undefined : [receiverKey];
  const match: DeliverySearch = { statuses: ["failed", "dead", "orphaned"], receiverKeys };
  const newest = new NewestMatches(reader, db, match);
  let below: string | undefined;
  while (true) {
    const read = (lowestId?: string) => reader.manyRows(errorGroups(db, { ...match, below }, batchRows, lowestId));
    const groups = await newest.page(below, batchRows, read, rowsIn);
    yield byOwnerAndStatus(groups);
    if (rowsIn(groups) < batchRows) return;
    below = groups.map(({ firstId }) => firstId).reduce((lowest, id) => byId(lowest, id) < 0 ? lowest : id);
  }
}

function rowsIn(groups: readonly ErrorGroup[]): number {
  return groups.reduce((sum, { count }) => sum + count, 0);
}

/** Groups the newest matches by receiver, status, error and target. */
function errorGroups(
  db: Dialect,
  match: DeliverySearch,
  limit: number,
  lowestId: string | undefined,
): Read<ErrorGroup & { firstId: string }> {
  // `failed` matches a delivery whether or not it is running.
  const selectFailures = selectNewest(db, match, limit, { isRunning: raw("false"), now: undefined }, lowestId);
  const failures = selectFailures(raw(`delivery.id, delivery.receiver_key, delivery.status, delivery.last_error,
    delivery.target, ${endedOrAvailableAt("delivery")} as ended_or_due_at`));
  const receiver = db.bytewise("failure.receiver_key");
  const error = db.grouped("failure.last_error");
  const target = db.grouped("failure.target");
  return {
    sql: (columns) =>
      sql`
        select ${columns}
        from (${failures}) failure
        group by ${receiver}, failure.status, ${error.key}, ${target.key}`,
    columns: {
      owner: text(receiver),
      status: text("failure.status"),
      error: nullable(text(error.value)),
      target: text(target.value),
      count: integer("count(*)"),
      firstMs: epochMs("min(failure.ended_or_due_at)"),
      lastMs: epochMs("max(failure.ended_or_due_at)"),
      exampleId: text("max(failure.id)"),
      firstId: text("min(failure.id)"),
    },
  };
}

/** Converts groups to the tuples of the storage contract. */
export function byOwnerAndStatus(groups: readonly ErrorGroup[]): ErrorCounts[] {
  const collected = Map.groupBy(groups, ({ owner, status }) => `${status} ${owner}`);
  return Array.from(collected.values(), (members) => {
    const { owner, status } = members[0]!;
    return { owner, status, errors: members.map(errorCountOf) };
  });
}

function errorCountOf({ error, target, count, firstMs, lastMs, exampleId }: ErrorGroup): ErrorCount {
  return [error, target, count, firstMs, lastMs, exampleId];
}

import type { Instant } from "../../util/instant.ts";
import type {
  DeliveryError,
  DeliverySearch,
  ListedDelivery,
  StorageDeliveryLog,
  TargetRecord,
} from "../delivery_log.ts";
import { OWED } from "../states.ts";
import type { Storage } from "../storage.ts";
import { byId } from "../shared/claimed.ts";
import { jsonOrNull } from "./event_log.ts";

/** Where a search finds its rows: by its most selective filter, among the statuses that it asks for, or everywhere. */
export type SearchPath = "ids" | "event" | "key" | "owed" | "ended" | "unsuccessful" | "all";

/**
 * The statements of `StorageDeliveryLog`. Each row of a result is one JSON array. Large results are aggregated into a
 * single row, because drivers have a high overhead per row.
 *
 * The parameters of a search are: 1 limit, 2 now, 3 JSON of statuses, 4 JSON of receivers, 5 target, 6 key, 7 event id,
 * 8 JSON of ids, 9 the id to stay below, 10 error pattern, 11 since, 12 until.
 */
export interface DeliveryLogSql<Sql> {
  readonly listDeliveries: (path: SearchPath) => Sql;
  readonly listErrors: (path: SearchPath) => Sql;
  /** Parameters: 1 now, 2 JSON of receivers, 3 target. */
  readonly countByTarget: Sql;
}

type DeliveryLogArgument = string | number | Instant | null;

/** What `deliveryLogOn` needs from a backend. */
export interface DeliveryLogBackend<Sql> {
  /** `scansTable` is true for a statement that has no index to use. */
  query(statement: Sql, args: DeliveryLogArgument[], scansTable: boolean): Promise<readonly unknown[]>;
  /** How many errors to read at once. */
  maxErrors(): Promise<number>;
}

/** Small, because a common error fills a page from the first batch. */
const FIRST_ERROR_BATCH = 1000;

/** Returns the storage's delivery log, which a wrapper written for an earlier release may lack. */
export function deliveryLogOf({ operations }: Storage, operation: string): StorageDeliveryLog {
  if (operations.deliveryLog !== undefined) return operations.deliveryLog;
  throw new TypeError(
    `Cannot ${operation}: the storage lacks operations.deliveryLog; forward it from the wrapped storage`,
  );
}

/** Implements `StorageDeliveryLog` over a backend's statements. */
export function deliveryLogOn<Sql>(sql: DeliveryLogSql<Sql>, backend: DeliveryLogBackend<Sql>): StorageDeliveryLog {
  async function read<Row>(
    statement: Sql,
    args: (DeliveryLogArgument | undefined)[],
    scansTable: boolean,
  ): Promise<Row[]> {
    const rows = await backend.query(statement, args.map((value) => value ?? null), scansTable);
    return rows.map((row) => JSON.parse(String(row)));
  }
  function search<Row>(of: (path: SearchPath) => Sql, match: DeliverySearch, limit: number, now?: Instant) {
    const { statuses, receiverKeys, target, key, eventId, ids, below, errorLike, since, until } = match;
    const filters = [jsonOrNull(statuses), keysJson(receiverKeys), target, key, eventId, jsonOrNull(ids)];
    const path = pathOf(match);
    return read<Row>(of(path), [limit, now, ...filters, below, errorLike, since, until], path === "key");
  }
  return {
    list: async (match, limit, now) => (await search<DeliveryRow>(sql.listDeliveries, match, limit, now)).map(listedOf),

    async *errors(match, now) {
      let { below } = match;
      for (let limit = FIRST_ERROR_BATCH;; limit = await backend.maxErrors()) {
        const errors = (await search<DeliveryError[]>(sql.listErrors, { ...match, below }, limit, now))[0]!;
        yield errors;
        if (errors.length < limit) return;
        below = errors.map(([id]) => id).reduce((a, b) => byId(a, b) < 0 ? a : b);
      }
    },

    targets: async ({ receiverKeys, target }, now) =>
      (await read<TargetRow[]>(sql.countByTarget, [now, keysJson(receiverKeys), target], true))[0]!.map(targetOf),
  };
}

/** Omits keys that no row can have, which Postgres would reject. */
function keysJson(keys: readonly string[] | undefined): string | null {
  return jsonOrNull(keys?.filter((key) => !key.includes("\0") && key.isWellFormed()));
}

function pathOf({ ids, eventId, key, statuses }: DeliverySearch): SearchPath {
  if (ids !== undefined) return "ids";
  if (eventId !== undefined) return "event";
  if (key !== undefined) return "key";
  if (statuses === undefined || statuses.includes("succeeded")) return "all";
  const owed = statuses.filter((status) => status === "scheduled" || OWED.includes(status));
  return owed.length === 0 ? "ended" : owed.length === statuses.length ? "owed" : "unsuccessful";
}

type DeliveryRow = [
  fields: Omit<ListedDelivery, "owedSince" | "availableAt" | "completedAt">,
  owedSinceMs: number,
  availableAtMs: number,
  completedAtMs: number | null,
];

function listedOf([fields, owedSinceMs, availableAtMs, completedAtMs]: DeliveryRow): ListedDelivery {
  const completedAt = completedAtMs === null ? null : new Date(completedAtMs);
  return { ...fields, owedSince: new Date(owedSinceMs), availableAt: new Date(availableAtMs), completedAt };
}

type TargetRow = [string, string, number, number, number, number, number, number, number | null, string | null];

function targetOf(row: TargetRow): TargetRecord {
  const [receiverKey, target, owed, failing, scheduled, dead, orphaned, cancelled, oldestMs, failureId] = row;
  return { receiverKey, target, owed, failing, scheduled, dead, orphaned, cancelled, oldestMs, failureId };
}

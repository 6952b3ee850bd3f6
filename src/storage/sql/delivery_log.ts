import type { Instant } from "../../util/instant.ts";
import type {
  DeliveryError,
  DeliverySearch,
  ListedDelivery,
  StorageDeliveryLog,
  TargetRecord,
} from "../delivery_log.ts";
import { idCursor, validIds } from "../shared/keys.ts";
import { OWED } from "../states.ts";
import type { Storage } from "../storage.ts";
import { byId } from "../shared/claimed.ts";
import type { SearchPath } from "./queries.ts";
import { parsed } from "./rows.ts";
import type { Runner } from "./runner.ts";

/** Small, because a common error fills a page from the first batch. */
const FIRST_ERROR_BATCH = 1000;

/** Returns the storage's delivery log, which a wrapper written for an earlier release may lack. */
export function deliveryLogOf({ operations }: Storage, operation: string): StorageDeliveryLog {
  if (operations.deliveryLog !== undefined) return operations.deliveryLog;
  throw new TypeError(
    `Cannot ${operation}: the storage lacks operations.deliveryLog; forward it from the wrapped storage`,
  );
}

/**
 * Implements `StorageDeliveryLog`.
 *
 * @param maxErrors how many errors to read at once
 */
export function deliveryLogOn(runner: Runner, maxErrors: () => Promise<number>): StorageDeliveryLog {
  const on = runner.on("search deliveries");
  function search<Row>(name: "listDeliveries" | "listErrors", match: DeliverySearch, limit: number, now?: Instant) {
    const { statuses, receiverKeys, target, key, eventId, ids, below, errorLike, since, until } = match;
    const filters = [statuses, storable(receiverKeys), target, key, eventId, ids && validIds(ids)] as const;
    const from = below === undefined ? null : idCursor(below);
    return parsed<Row>(on.values(name, limit, now, ...filters, from, errorLike, since, until, pathOf(match)));
  }
  return {
    list: async (match, limit, now) => (await search<DeliveryRow>("listDeliveries", match, limit, now)).map(listedOf),

    async *errors(match, now) {
      let { below } = match;
      for (let limit = FIRST_ERROR_BATCH;; limit = await maxErrors()) {
        const errors = (await search<DeliveryError[]>("listErrors", { ...match, below }, limit, now))[0]!;
        yield errors;
        if (errors.length < limit) return;
        below = errors.map(([id]) => id).reduce((a, b) => byId(a, b) < 0 ? a : b);
      }
    },

    targets: async ({ receiverKeys, target }, now) =>
      (await parsed<TargetRow[]>(on.values("countByTarget", now, storable(receiverKeys), target)))[0]!.map(targetOf),
  };
}

/** Omits keys that no row can have, which Postgres would reject. */
function storable(keys: readonly string[] | undefined): string[] | undefined {
  return keys?.filter((key) => !key.includes("\0") && key.isWellFormed());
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

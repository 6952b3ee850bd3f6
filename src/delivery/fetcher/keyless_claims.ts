/**
 * Orders the events that SQL fired without a key, and that get one from their declaration. A claim cannot see those
 * keys, so it takes such events in any order. This treats them as if they all had one key.
 *
 * An event that has been postponed or has failed leaves that sequence, because it would hold up every key.
 */
import type { Core } from "../../core.ts";
import { ordersByDeclaredKey } from "../../declaration/ordering_keys.ts";
import { INTAKE_BATCH_SIZE, INTAKE_KEY, type IntakeDelivery } from "../../storage/contract/intake.ts";
import type { ClaimedDelivery } from "../../storage/contract/records.ts";
import { routingQueries, type UnroutedSearch } from "./routing_queries.ts";

/** Options of {@linkcode withKeylessInOrder}. */
export interface KeylessClaimOptions extends Pick<UnroutedSearch, "now" | "within"> {
  claimByIds(deliveryIds: readonly string[]): Promise<readonly ClaimedDelivery[]>;
  release(rows: readonly ClaimedDelivery[]): Promise<void>;
}

/**
 * Swaps a claim's events of this kind for the oldest that are owed, each with the id of its predecessor. It keeps none
 * while another batch has the first. If it throws, it has released the claim.
 */
export async function withKeylessInOrder(
  { registry, storage }: Pick<Core, "storage" | "registry">,
  rows: ClaimedDelivery[],
  { now, within, claimByIds, release }: KeylessClaimOptions,
): Promise<IntakeDelivery[]> {
  const isInSequence = ({ receiverKey, event, availableAt, owedSince }: ClaimedDelivery): boolean =>
    receiverKey === INTAKE_KEY && event.key === null && availableAt === owedSince &&
    ordersByDeclaredKey(registry, event.name);
  if (!rows.some(isInSequence)) return rows;
  const held = new Map(rows.filter(isInSequence).map((row) => [row.fence.id, row]));
  const eventNames = [...registry.events.keys()].filter((name) => ordersByDeclaredKey(registry, name));
  const search = { eventNames, ignoreBackoff: false, now, within };
  const ids: string[] = [];
  try {
    const oldest = await storage.queries(routingQueries).keylessFromSql(search, Math.min(held.size, INTAKE_BATCH_SIZE));
    for (const { id, isClaimable } of oldest) {
      if (!isClaimable && !held.has(id)) break;
      ids.push(id);
    }
    const missing = ids.filter((id) => !held.has(id));
    const added = missing.length === 0 ? [] : await claimByIds(missing);
    for (const row of added) held.set(row.fence.id, row);
  } catch (error) {
    await release(rows);
    throw error;
  }
  const kept: IntakeDelivery[] = [];
  for (const id of ids) {
    const row = held.get(id);
    // The claim skips locked rows.
    if (row === undefined) break;
    held.delete(id);
    const predecessorId = kept.at(-1)?.fence.id;
    kept.push(predecessorId === undefined ? row : Object.assign(row, { predecessorId }));
  }
  await release([...held.values()]);
  return [...rows.filter((row) => !isInSequence(row)), ...kept];
}

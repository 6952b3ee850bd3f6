/**
 * Read-only checks of receivers' rate and concurrency limits. A relay uses them to size its claims, to decide how long
 * to sleep, and to explain why a delivery waits. A global limit is one that all processes share through the database.
 */
import type { Core } from "../../core.ts";
import { isGlobal } from "../../declaration/receiver_limits.ts";
import type { LimitUsage } from "../../storage/contract/limits.ts";
import type { StorageTransaction } from "../../storage/contract/transaction.ts";
import type { Instant } from "../../util/instant.ts";
import { type ReachedLimit, reachedLimit } from "./allowance.ts";
import { localSlotsOf } from "./local_slots.ts";

/** Reads the usage of those receivers that have a global limit. Sends no query if none has. */
export async function readUsage(
  { registry, storage }: Pick<Core, "storage" | "registry">,
  keys: readonly string[],
  now: Instant | undefined,
  within?: StorageTransaction,
): Promise<Map<string, LimitUsage>> {
  const global = keys.filter((key) => isGlobal(registry.receivers.get(key)?.policy.limits));
  const usages = global.length === 0 ? [] : await storage.limits.read(global, now, within);
  return new Map(usages.map((usage) => [usage.receiverKey, usage]));
}

/** Returns the receivers that cannot start a delivery now, and why. `concurrency` refers to this process. */
export async function reachedLimits(
  core: Core,
  keys: readonly string[],
  now: Instant | undefined,
): Promise<Map<string, ReachedLimit>> {
  const usages = await readUsage(core, keys, now);
  const reached = new Map<string, ReachedLimit>();
  for (const key of keys) {
    const receiver = core.registry.receivers.get(key);
    if (!receiver?.policy.limits) continue;
    const usage = usages.get(key);
    const global = usage && reachedLimit(receiver.policy.limits, usage);
    if (global) reached.set(key, global);
    else if (localSlotsOf(core).free(receiver) === 0) reached.set(key, { limit: "concurrency" });
  }
  return reached;
}

/** Reads which of a receiver's targets have due deliveries, and which are at a limit, from the database alone. */
import type { Core } from "../../core.ts";
import { isGlobal } from "../../declaration/receiver_limits.ts";
import { SWEEP_WINDOW, targetedOf } from "../../delivery/fetcher/target_finder.ts";
import { reachedLimit } from "../../delivery/limits/allowance.ts";
import { targetKey } from "../../storage/contract/keys.ts";
import type { DueTarget } from "../../storage/contract/targets.ts";
import type { Instant } from "../../util/instant.ts";

/** Yields the targets that have a due, unclaimed delivery. Costs one index probe per target. Requires the indexes. */
export async function* dueTargets(
  core: Pick<Core, "storage" | "registry">,
  key: string,
  now: Instant | undefined,
): AsyncIterable<DueTarget & { readonly isLimited: boolean }> {
  for (let after: string | null = ""; after !== null;) {
    const { targets, next } = await core.storage.targets.sweep(
      targetedOf(core.registry, key),
      after,
      SWEEP_WINDOW,
      now,
    );
    const limited = await limitedTargets(core, key, targets.map(({ target }) => target), now);
    for (const due of targets) yield { ...due, isLimited: limited.has(due.target) };
    after = next;
  }
}

/** Returns the targets that have reached a `perTarget` limit that holds across processes. */
export async function limitedTargets(
  { registry, storage }: Pick<Core, "storage" | "registry">,
  key: string,
  targets: readonly string[],
  now: Instant | undefined,
): Promise<Set<string>> {
  const limits = registry.receivers.get(key)?.policy.limits?.perTarget;
  if (!isGlobal(limits) || targets.length === 0) return new Set();
  const byKey = new Map(targets.map((target) => [targetKey(key, target), target]));
  const usages = await storage.limits.read([...byKey.keys()], now);
  return new Set(usages.filter((usage) => reachedLimit(limits!, usage)).map((usage) => byKey.get(usage.receiverKey)!));
}

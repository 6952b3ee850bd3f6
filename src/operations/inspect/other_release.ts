import { releaseMismatchOf } from "../../declaration/release_mismatch.ts";
import { describeUnhandled } from "../../retry/version_skew.ts";
import { ERASED_SUFFIX } from "../../storage/contract/erased.ts";
import type { LiveRelay } from "../monitor/workers.ts";
import type { Registry } from "../../declaration/registry.ts";

/**
 * Says why a delivery needs another release; undefined if it does not. The relays' reports come first, because an
 * operator's checkout may still be the release that was rolled back.
 */
export function otherReleaseNeeded(
  registry: Registry,
  relays: readonly LiveRelay[],
  receiverKey: string,
  { name, version }: { readonly name: string; readonly version: number },
): string | undefined {
  for (const { worker, unhandled = [] } of relays) {
    const reported = unhandled.find((one) => one.owner === receiverKey && one.name === name && one.version === version);
    if (reported) return describeUnhandled(reported, `relay ${worker}`);
  }
  const receiver = registry.receivers.get(receiverKey);
  // Any release cancels the deliveries of an erased event.
  if (receiver?.policy.mode !== "durable" || name.endsWith(ERASED_SUFFIX)) return undefined;
  const mismatch = releaseMismatchOf(registry, receiver, { name, version });
  return mismatch && describeUnhandled({ name, version, mismatch }, "this release");
}

import { cycleError, MAX_CHAIN_DEPTH, stepName } from "../firing/chain.ts";
import type { ClaimedDelivery } from "../storage/records.ts";
import { uuidv7 } from "../util/uuid.ts";

/**
 * Finds durable receivers that keep firing each other's events, which `drainOutbox` would deliver forever.
 *
 * The events of a chain share a correlation id. It is one step deeper whenever a claim has an event that was fired after
 * the previous step's claim. Causation ids would lose the trail at events that the drain does not deliver itself.
 */
export class DrainedChains {
  /** Set once a chain is too deep. */
  overflow: RangeError | undefined;
  /** By correlation id. Times are event ids, which increase. */
  readonly #chains = new Map<string, { readonly steps: string[]; lastStepAt: string }>();

  /** Takes each claim's rows before they run. */
  onClaimed(rows: readonly ClaimedDelivery[]): void {
    const now = uuidv7();
    for (const { event: { id, name, causationId, correlationId }, receiverKey } of rows) {
      if (causationId === null || correlationId === null) continue;
      const chain = this.#chains.get(correlationId) ?? { steps: [], lastStepAt: "" };
      if (id < chain.lastStepAt || id > now) continue;
      this.#chains.set(correlationId, chain);
      chain.lastStepAt = now;
      chain.steps.push(stepName(name, receiverKey));
      if (chain.steps.length > MAX_CHAIN_DEPTH) this.overflow ??= cycleError(chain.steps.toReversed());
    }
  }
}

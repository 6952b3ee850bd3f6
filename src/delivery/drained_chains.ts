import type { Core } from "../core.ts";
import { describeCycle, MAX_CHAIN_DEPTH, stepName } from "../firing/chain.ts";
import type { ClaimedDelivery } from "../storage/contract/records.ts";
import { logger } from "../util/log.ts";
import { warnOnce } from "../util/once.ts";
import { uuidv7 } from "../util/uuid.ts";

const log = logger(["delivery"]);

/**
 * Warns of durable receivers that keep firing each other's events, which `drainOutbox` would deliver forever. It does
 * not stop them, because a long chain may still end, as when a receiver fires an event for its next page.
 *
 * The events of a chain share a correlation id. It is one step deeper whenever a claim has an event that was fired after
 * the previous step's claim. Causation ids would lose the trail at events that the drain does not deliver itself.
 */
export class DrainedChains {
  readonly #core: Core;
  /** By correlation id. Times are event ids, which increase. */
  readonly #chains = new Map<string, { readonly steps: string[]; lastStepAt: string }>();

  constructor(core: Core) {
    this.#core = core;
  }

  /** Takes each claim's rows before they run. */
  onClaimed(rows: readonly ClaimedDelivery[]): void {
    const now = uuidv7();
    for (const { event: { id, name, causationId, correlationId }, receiverKey } of rows) {
      if (causationId === null || correlationId === null) continue;
      const chain = this.#chains.get(correlationId) ?? { steps: [], lastStepAt: "" };
      if (id < chain.lastStepAt || id > now || chain.steps.length > MAX_CHAIN_DEPTH) continue;
      this.#chains.set(correlationId, chain);
      chain.lastStepAt = now;
      chain.steps.push(stepName(name, receiverKey));
      if (chain.steps.length <= MAX_CHAIN_DEPTH) continue;
      warnOnce(this.#core, "drainOutbox in a cycle", null, () => {
        log.warn("drainOutbox may never return, because it is still in {what}", {
          what: describeCycle(chain.steps.toReversed()),
        });
      });
    }
  }
}

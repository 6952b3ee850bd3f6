import { describeCycle, MAX_STEPS, stepName } from "../firing/chain.ts";
import type { ClaimedDelivery } from "../storage/contract/records.ts";
import { uuidv7 } from "../util/uuid.ts";

/** Bounds the memory of a long pass. The chains that were least recently seen are forgotten. */
const MAX_CHAINS = 10_000;

/** How often a step must recur. One receiver may serve two stages of a pipeline that does end. */
const MIN_OCCURRENCES = 3;

interface Chain {
  /** The names of its steps, from the first. */
  readonly steps: string[];
  /** When the last step was claimed, as an event id. Those increase. */
  lastStepAt: string;
  /** How many of its events have caused others. Fan-out adds to the deliveries, but not to this. */
  causes: number;
  lastCause: string;
}

/**
 * Finds durable receivers that keep firing each other's events, so that a call which delivers until nothing is due would
 * never return. Counting causes instead of steps also finds a cycle that branches.
 *
 * The events of a chain share a correlation id. It is one step deeper whenever a claim has an event that was fired after
 * the previous step's claim. Causation ids would lose the trail at events that the call does not deliver itself.
 */
export class DrainedChains {
  /** By correlation id. */
  readonly #chains = new Map<string, Chain>();

  /** Takes each claim's rows before they run. Describes a cycle if one of their chains is over the limit. */
  add(rows: readonly ClaimedDelivery[]): string | undefined {
    let now: string | undefined;
    let cycle: string | undefined;
    for (const { event: { id, name, causationId, correlationId }, receiverKey } of rows) {
      if (causationId === null || correlationId === null) continue;
      const chain = this.#chainOf(correlationId);
      if (causationId !== chain.lastCause) chain.causes++;
      chain.lastCause = causationId;
      now ??= uuidv7();
      if (id < chain.lastStepAt || id > now) continue;
      chain.lastStepAt = now;
      const step = stepName(name, receiverKey);
      chain.steps.push(step);
      if (chain.causes < MAX_STEPS || chain.steps.filter((each) => each === step).length < MIN_OCCURRENCES) continue;
      cycle ??= describeCycle(chain.steps.toReversed());
    }
    return cycle;
  }

  #chainOf(correlationId: string): Chain {
    const chain = this.#chains.get(correlationId) ?? { steps: [], lastStepAt: "", causes: 0, lastCause: "" };
    this.#chains.delete(correlationId);
    this.#chains.set(correlationId, chain);
    if (this.#chains.size > MAX_CHAINS) this.#chains.delete(this.#chains.keys().next().value!);
    return chain;
  }
}

// Counts how often each durable receiver has fired events under one correlation id. Its deliveries run apart, so
// nothing in memory links them. A high count only suggests a cycle; `delivery/executor/durable_cycles.ts` confirms it.

import type { OutboxSetup } from "../core.ts";
import { stateOf } from "../util/resettable_state.ts";
import type { Cause } from "./ambient.ts";

/** Bounds the memory. The chains that fired least recently are forgotten. */
const MAX_CHAINS = 10_000;

/** What one receiver has done in one chain. */
export interface ChainCount {
  /** For how many events it has fired others. Retries and further targets of an event do not add to this. */
  steps: number;
  /** Monotonic time at which `steps` was last zero. */
  since: number;
  readonly firstEventId: string;
  lastEventId: string;
  /** The ids of the deliveries that were stopped. */
  stopped?: Set<string>;
}

const createCounters = (): Set<ChainCounts> => new Set();

/** Counts the fires of an outbox's receivers from its creation to its disposal. */
export class ChainCounts implements Disposable {
  /** By correlation id, and then by receiver. */
  readonly #chains = new Map<string, Map<string, ChainCount>>();
  readonly #counters: Set<ChainCounts>;

  constructor(core: OutboxSetup) {
    this.#counters = stateOf(core, createCounters).add(this);
  }

  /** Notes a fire in every counter of the outbox. */
  static add(core: OutboxSetup, cause: Cause): void {
    // Most chains end after their first event, which need not be remembered.
    if (!cause.durable || cause.eventId === cause.correlationId) return;
    for (const counts of stateOf(core, createCounters)) counts.#add(cause, core.clock.monotonic());
  }

  /** Undefined if the receiver has not fired in this chain. */
  get(correlationId: string, receiverKey: string): ChainCount | undefined {
    return this.#chains.get(correlationId)?.get(receiverKey);
  }

  /** Starts the counts of a chain again. */
  forget(correlationId: string): void {
    this.#chains.delete(correlationId);
  }

  [Symbol.dispose](): void {
    this.#counters.delete(this);
  }

  #add({ correlationId, receiverKey, eventId }: Cause, now: number): void {
    const chain = this.#chains.get(correlationId) ?? new Map<string, ChainCount>();
    this.#chains.delete(correlationId);
    this.#chains.set(correlationId, chain);
    if (this.#chains.size > MAX_CHAINS) this.#chains.delete(this.#chains.keys().next().value!);
    const count = chain.get(receiverKey);
    if (count === undefined) {
      chain.set(receiverKey, { steps: 1, since: now, firstEventId: eventId, lastEventId: eventId });
    } else if (eventId > count.lastEventId) {
      // Event ids increase, so this tells a new event without remembering the others.
      count.lastEventId = eventId;
      count.steps++;
    }
  }
}

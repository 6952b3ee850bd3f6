interface Break {
  /** Monotonic time at which the receiver's next suspect may run. */
  until: number;
  /** The targets that are left out of claims, because suspects fill the head of their queue. "" is the receiver. */
  readonly held: Set<string>;
}

/**
 * Lets other work run between crash suspects. A suspect runs alone, and suspects are the oldest rows, so together they
 * would stop a relay for the sum of their run times. Instead, after each suspect, the others of its receiver take a
 * break for as long as it held the relay, or until there is nothing else to do.
 */
export class SuspectTurns {
  readonly #now: () => number;
  /** By receiver key. */
  readonly #breaks = new Map<string, Break>();

  /** @param now monotonic milliseconds */
  constructor(now: () => number) {
    this.#now = now;
  }

  /** Called when a suspect has finished. Nothing else has started since `heldSince`. */
  onFinished(receiverKey: string, heldSince: number): void {
    const heldMs = this.#now() - heldSince;
    // Otherwise the suspects of two receivers would fill each other's breaks.
    for (const other of this.#breaks.values()) other.until += heldMs;
    this.#breaks.set(receiverKey, { until: this.#now() + heldMs, held: new Set() });
  }

  /** Whether the receiver's suspects must let other work go first. */
  isOnBreak(receiverKey: string): boolean {
    return this.#current(receiverKey) !== undefined;
  }

  /** Leaves the target out of claims for the rest of its receiver's break. */
  hold(receiverKey: string, target: string): void {
    this.#current(receiverKey)?.held.add(target);
  }

  /** Milliseconds for which the target is left out of claims; 0 if it is not. */
  heldMs(receiverKey: string, target: string): number {
    const current = this.#current(receiverKey);
    return current?.held.has(target) ? current.until - this.#now() : 0;
  }

  /** Whether any target of the receiver is left out of claims. */
  holdsAny(receiverKey: string): boolean {
    return (this.#current(receiverKey)?.held.size ?? 0) > 0;
  }

  /** Whether anything is left out of claims. */
  get isHolding(): boolean {
    for (const key of this.#breaks.keys()) if (this.holdsAny(key)) return true;
    return false;
  }

  /** Called when there is no other work. Ends the break that is nearest to its end. */
  onIdle(): void {
    const [first] = [...this.#breaks].filter(([key]) => this.holdsAny(key)).sort(([, a], [, b]) => a.until - b.until);
    if (first) this.#breaks.delete(first[0]);
  }

  #current(receiverKey: string): Break | undefined {
    const found = this.#breaks.get(receiverKey);
    return found && found.until > this.#now() ? found : undefined;
  }
}

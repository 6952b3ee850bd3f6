// Limits chains of inline, on-commit and eager receivers, each of which fires the next one's event. They run in the
// firing process, so a cycle would use ever more memory, or keep a transaction or the outbox from ending.
//
// A refused eager step stays owed, but another step's work is lost. So the others count only the steps since the last
// eager one, which lets the eager step of a mixed cycle reach the limit first.

import { AsyncLocalStorage } from "node:async_hooks";
import type { OutboxSetup } from "../core.ts";
import { logger } from "../util/log.ts";
import { warnOnce } from "../util/once.ts";

const log = logger(["firing"]);

/** How deep a chain may get. A cycle reaches this within seconds, also on a remote database. */
export const MAX_DEPTH = 1_000;

/** A receiver that has led to itself this often is taken for a cycle, and not for a shallow tree of work. */
export const DEEP_REPEATS = 10;
/**
 * A cycle that fires several events at once fills the memory long before it is deep. So the number of unfinished steps
 * with `DEEP_REPEATS` is limited too. Shallow or sequential fan-out is not.
 */
const MAX_UNFINISHED = 10_000;
/** An eager step holds a whole pipeline, and refusing it only leaves its work to the relay. */
const MAX_UNFINISHED_EAGER = 1_000;

/** The most steps that an error lists. */
const MAX_NAMED_STEPS = 10;

/** A transaction, which also waits for the fires that its inline receivers did not await. */
interface Waiter {
  readonly pendingCount: number;
}

/** What the steps that are limited together share. */
interface Chain {
  deepStarted: number;
  deepRunning: number;
  /** Describes the cycle once a limit is reached. Shared, so that other branches need not each run to the limit. */
  cycle: string | undefined;
}

/** Options of {@linkcode ChainStep}. */
interface StepOptions {
  /** The step that fired the event. */
  readonly caller: ChainStep | undefined;
  /** The transaction of an inline receiver. */
  readonly transaction?: Waiter;
  readonly isEager?: boolean;
  /** How many events of this name wait for their post-commit work together with this one. */
  readonly waiting?: number;
}

const currentStep = new AsyncLocalStorage<ChainStep>();

/** One call of a receiver in a chain. */
export class ChainStep {
  /** Why this step must not run, if so. It has already been logged. */
  readonly refusal: RangeError | undefined;
  readonly #name: string;
  readonly #caller: ChainStep | undefined;
  readonly #transaction: Waiter | undefined;
  readonly #isEager: boolean;
  readonly #chain: Chain;
  readonly #depth: number;
  readonly #depthSinceEager: number;
  /** How many of its callers ran the same receiver for the same event name. */
  readonly #repeats: number;
  #holds = 0;

  constructor(core: OutboxSetup, name: string, options: StepOptions) {
    const { transaction, isEager = false, waiting = 0 } = options;
    const caller = this.#caller = core.settings.stopCycles ? options.caller : undefined;
    this.#name = name;
    this.#transaction = transaction;
    this.#isEager = isEager;
    this.#depth = caller ? caller.#depth + 1 : 1;
    this.#depthSinceEager = isEager ? 0 : caller ? caller.#depthSinceEager + 1 : 1;
    const twin = this.#findCaller((step) => step.#name === name);
    this.#repeats = twin ? twin.#repeats + 1 : 0;
    const previous = this.#findCaller((step) => step.#isEager === isEager);
    this.#chain = previous ? previous.#chain : { deepStarted: 0, deepRunning: 0, cycle: undefined };
    // Only a receiver that repeats is part of the cycle. Others still get their events.
    if (twin === undefined) return;
    if (this.#isOverLimit(waiting)) this.#chain.cycle ??= describeCycle(this.#names());
    if (this.#chain.cycle === undefined) return;
    this.refusal = new RangeError(`Cannot continue ${this.#chain.cycle}`);
    this.#logRefusal(core, this.refusal);
  }

  /**
   * The unfinished step that the current code belongs to. So a receiver that fires from a timer, after it has returned,
   * begins a new chain.
   */
  static current(): ChainStep | undefined {
    const step = currentStep.getStore();
    return step && (step.#holds > 0 || step.#transaction?.pendingCount) ? step : undefined;
  }

  /** Runs the step's work. The receivers that it causes become the next steps. */
  async run<R>(work: () => R): Promise<Awaited<R>> {
    if (this.#isDeep) this.#chain.deepStarted++;
    const release = this.hold();
    try {
      return await currentStep.run(this, work);
    } finally {
      release();
    }
  }

  /** Keeps the step unfinished until the result is called, as for a transaction that its receiver may not await. */
  hold(): () => void {
    if (this.#holds++ === 0 && this.#isDeep) this.#chain.deepRunning++;
    return () => {
      if (--this.#holds === 0 && this.#isDeep) this.#chain.deepRunning--;
    };
  }

  get #isDeep(): boolean {
    return this.#repeats >= DEEP_REPEATS;
  }

  #isOverLimit(waiting: number): boolean {
    const [depth, limit] = this.#isEager
      ? [this.#depth, MAX_UNFINISHED_EAGER]
      : [this.#depthSinceEager, MAX_UNFINISHED];
    if (depth > MAX_DEPTH) return true;
    const { deepStarted, deepRunning } = this.#chain;
    const unawaited = Math.min(deepStarted, this.#transaction?.pendingCount ?? 0);
    return this.#isDeep && Math.max(deepRunning, unawaited, waiting) >= limit;
  }

  /** Searches the callers that count toward this step's limit, nearest first. */
  #findCaller(matches: (step: ChainStep) => boolean): ChainStep | undefined {
    for (let step = this.#caller; step && (this.#isEager || !step.#isEager); step = step.#caller) {
      if (matches(step)) return step;
    }
    return undefined;
  }

  /** The names of this step and its callers, nearest first. */
  #names(): string[] {
    const names = [this.#name];
    for (let step = this.#caller; step; step = step.#caller) names.push(step.#name);
    return names;
  }

  /**
   * Logs once per event and receiver, so that one cycle does not hide another. An inline step also throws, but a relay
   * or consumer that catches the error may log only its class.
   */
  #logRefusal(core: OutboxSetup, { message }: RangeError): void {
    warnOnce(core, "cycle stopped", this.#name, () => {
      const properties = { what: this.#name, reason: message };
      if (this.#isEager) log.warn("eager deliveries were left to the relay ({what}). {reason}", properties);
      else if (this.#transaction) log.warn("an inline receiver was stopped ({what}). {reason}", properties);
      else log.error("an on-commit receiver was skipped ({what}). {reason}", properties);
    });
  }
}

/** How an error names a receiver's call. */
export function stepName(eventName: string, receiverKey: string): string {
  return `event "${eventName}" -> receiver "${receiverKey}"`;
}

/** Names a long chain's cycle and the remedy, given its steps' names from the last to the first. */
export function describeCycle(names: readonly string[], steps: number = names.length - 1): string {
  const length = names.indexOf(names[0]!, 1);
  const cycle = names.slice(0, length > 0 ? Math.min(length, MAX_NAMED_STEPS) : MAX_NAMED_STEPS).reverse();
  return `a cycle of receivers after ${steps} steps: ${cycle.join(" -> ")} -> and so on. ` +
    "Fire only when something has changed, or repeat the work with a durable receiver that has a due time";
}

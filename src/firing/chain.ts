// Limits chains of receivers that a caller waits for. An inline, on-commit or eager receiver that fires an event waits
// for that event's receivers in turn, so a cycle would use ever more memory and never return.
//
// A long chain may still end, so reaching a limit only logs a warning, unless `stopCycles` is set. A refused eager step
// stays owed, but another step's work is lost. So the others count only the steps since the last eager one, which lets
// the eager step of a mixed cycle reach the limit first.

import { AsyncLocalStorage } from "node:async_hooks";
import type { Core } from "../core.ts";
import { logger } from "../util/log.ts";
import { warnOnce } from "../util/once.ts";

const log = logger(["firing"]);

/** The most steps that may wait for one another. */
export const MAX_CHAIN_DEPTH = 1_000;

// A cycle that fires several events at once fills the memory long before it is deep. So steps that repeat their
// receiver for the tenth time are also limited in number. Shallow or sequential fan-out is not.
const DEEP_REPEATS = 10;
const MAX_DEEP_STEPS = 10_000;
/** An eager step holds a whole pipeline, and refusing it only leaves its work to the relay. */
const MAX_DEEP_EAGER_STEPS = 1_000;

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

const currentStep = new AsyncLocalStorage<ChainStep | undefined>();

/** One call of a receiver, as the next step of the chain that the current code belongs to. */
export class ChainStep {
  /** Why this step must not run, if so. It has already been logged. */
  readonly refusal: RangeError | undefined;
  readonly #name: string;
  readonly #transaction: Waiter | undefined;
  readonly #chain: Chain;
  readonly #isDeep: boolean;
  readonly #isEager: boolean;
  #caller = currentStep.getStore();
  #isRunning = false;

  constructor(
    core: Core,
    name: string,
    { transaction, isEager = false }: { transaction?: Waiter; isEager?: boolean } = {},
  ) {
    this.#name = name;
    this.#transaction = transaction;
    this.#isEager = isEager;
    const callers = ChainStep.#waitingFor(this);
    const repeats = callers.filter((caller) => caller.#name === name).length;
    const previous = callers.find((caller) => caller.#isEager === isEager);
    const chain = previous ? previous.#chain : { deepStarted: 0, deepRunning: 0, cycle: undefined };
    this.#chain = chain;
    this.#isDeep = repeats >= DEEP_REPEATS;
    const unfinished = Math.max(chain.deepRunning, Math.min(chain.deepStarted, transaction?.pendingCount ?? 0));
    const maxUnfinished = isEager ? MAX_DEEP_EAGER_STEPS : MAX_DEEP_STEPS;
    const isAtLimit = callers.length >= MAX_CHAIN_DEPTH || this.#isDeep && unfinished >= maxUnfinished;
    // Only a receiver that repeats is part of the cycle. Others still get their events.
    if (repeats === 0) return;
    if (isAtLimit && chain.cycle === undefined) {
      const names = [name, ...callers.map((caller) => caller.#name)];
      chain.cycle = describeCycle(names);
      if (!core.settings.stopCycles) warnOfCycle(core, names);
    }
    if (chain.cycle === undefined) return;
    if (core.settings.stopCycles) {
      this.refusal = new RangeError(`Cannot continue ${chain.cycle}`);
      this.#logRefusal(core, this.refusal);
    } else {
      // Later steps skip the callers counted so far, or a long chain would take quadratic time.
      this.#caller = callers.at(-1)!.#caller;
    }
  }

  /**
   * Logs once per event and receiver, so that one cycle does not hide another. An inline step also throws, but a relay
   * or consumer that catches the error may log only its class.
   */
  #logRefusal(core: Core, { message }: RangeError): void {
    warnOnce(core, "cycle stopped", this.#name, () => {
      const properties = { what: this.#name, reason: message };
      if (this.#isEager) log.warn("eager deliveries were left to the relay ({what}). {reason}", properties);
      else if (this.#transaction) log.warn("an inline receiver was stopped ({what}). {reason}", properties);
      else log.error("an on-commit receiver was skipped ({what}). {reason}", properties);
    });
  }

  /** Runs the step's work. The receivers that it causes become the next steps. */
  async run<R>(work: () => R): Promise<Awaited<R>> {
    this.#isRunning = true;
    if (this.#isDeep) {
      this.#chain.deepStarted++;
      this.#chain.deepRunning++;
    }
    try {
      return await currentStep.run(this, work);
    } finally {
      this.#isRunning = false;
      if (this.#isDeep) this.#chain.deepRunning--;
    }
  }

  /**
   * Lists the callers that still wait for a step, nearest first, and unlinks the rest. So a receiver that fires from a
   * timer, after it has returned, begins a new chain.
   */
  static #waitingFor(last: ChainStep): ChainStep[] {
    const callers: ChainStep[] = [];
    let step = last;
    while (step.#caller && (step.#caller.#isRunning || step.#caller.#transaction?.pendingCount)) {
      step = step.#caller;
      if (step.#isEager && !last.#isEager) return callers;
      callers.push(step);
    }
    step.#caller = undefined;
    return callers;
  }
}

/** Warns once per cycle, given its steps' names from the last to the first. */
function warnOfCycle(core: Core, names: readonly string[]): void {
  // The same cycle may next reach the limit at another of its steps, so every step that repeats is remembered.
  const repeated = names.filter((name, index) => names.lastIndexOf(name) > index);
  for (const name of repeated) {
    warnOnce(core, "cycle", name, () => {
      if (name !== repeated[0]) return;
      log.warn("the process may run out of memory in {what}. To stop such cycles, use the setting stopCycles: true", {
        what: describeCycle(names),
      });
    });
  }
}

/** Starts work that the current receiver does not wait for. */
export function outsideChain<R>(work: () => R): R {
  return currentStep.getStore() === undefined ? work() : currentStep.run(undefined, work);
}

/** How an error names a receiver's call. */
export function stepName(eventName: string, receiverKey: string): string {
  return `event "${eventName}" -> receiver "${receiverKey}"`;
}

/** Names a long chain's cycle and the remedy, given its steps' names from the last to the first. */
export function describeCycle(names: readonly string[]): string {
  const length = names.indexOf(names[0]!, 1);
  const cycle = names.slice(0, length > 0 ? Math.min(length, MAX_NAMED_STEPS) : MAX_NAMED_STEPS).reverse();
  return `a cycle of receivers after ${names.length - 1} steps: ${cycle.join(" -> ")} -> and so on. ` +
    "Fire only when something has changed, or repeat the work with a durable receiver that has a due time";
}

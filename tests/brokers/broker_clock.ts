import { ManualClock } from "../../src/testing/mod.ts";
import { systemClock } from "../../src/util/clock.ts";

/** Broker adapters take no clock. Until disposal, every sleep of the system clock follows this one. */
export class BrokerClock extends ManualClock implements Disposable {
  readonly #realSleep = systemClock.sleep;

  constructor() {
    super();
    systemClock.sleep = (ms, signal) => this.sleep(ms, signal);
  }

  [Symbol.dispose](): void {
    systemClock.sleep = this.#realSleep;
  }
}

import type { FencedSettlement } from "../../storage/contract/settlement.ts";
import type { Backend } from "../../storage/contract/backend.ts";

/** No claim has this fence, so writing it changes nothing. It still needs every table lock that an outcome needs. */
const NO_OUTCOME: FencedSettlement = {
  fence: { id: "0", claimedBy: "", claimedAt: 0n },
  settlement: { kind: "released" },
};

/** Tests whether outcomes can be recorded, ahead of a request that would do harm while it waits for a lock. */
export class WriteProbe {
  readonly #storage: Backend;
  #running: Promise<unknown> | undefined;

  constructor(storage: Backend) {
    this.#storage = storage;
  }

  /** Waits and fails as the write of an outcome would. Concurrent calls share one request. */
  async run(): Promise<void> {
    await (this.#running ??= this.#storage.settle([NO_OUTCOME]).finally(() => this.#running = undefined));
  }
}

/** Runs a receiver on connections that have served deliveries before, since a driver may treat those differently. */
import assert from "node:assert/strict";
import type { DeliveryContext, Outbox, ReceiverOptions, Storage } from "../../../mod.ts";
import type { RunningRelay } from "../../support/relay.ts";
import { waitFor } from "../../support/wait_for.ts";
import { type Given, upTo } from "./given.ts";
import { onOrder, order, StockReserved } from "./samples.ts";
import { type Backend, backendOf } from "../../../src/storage/contract/backend.ts";

/** Enough for a few on each connection of a small pool that uses them in turn. */
const WARM_UPS = 9;

export type Handler = (ctx: DeliveryContext, warm: WarmRelay) => Promise<unknown>;

export interface WarmRelayOptions extends ReceiverOptions {
  readonly storage?: Storage;
  /** How many deliveries go to the handler. Default: 1. */
  readonly deliveries?: number;
  /** Delays the handler's first opening. An `await` in the handler would not do: it may change how that is sent. */
  readonly beforeOpening?: () => Promise<void>;
}

/** What became of the handler's deliveries. */
export interface Result {
  /** How often the handler was called. */
  readonly runs: number;
  readonly notes: unknown[];
  /** `"status attempts"` of each delivery. */
  readonly outcomes: string[];
}

export const succeededOnce = (...notes: string[]): Result => ({ runs: 1, notes, outcomes: ["succeeded 1"] });

/**
 * A relay with one slot and one receiver, which has one attempt. The receiver's first deliveries only use their
 * transaction, and the rest go to the handler.
 */
export class WarmRelay implements AsyncDisposable {
  readonly outbox: Outbox;
  readonly #given: Given;
  readonly #relay: Promise<RunningRelay>;
  #runs = 0;

  constructor(given: Given, handler: Handler, options: WarmRelayOptions = {}) {
    const { storage = given.storage, deliveries = 1, beforeOpening, ...policy } = options;
    this.#given = given;
    const ledger = onOrder("ledger", async ({ orderId }, ctx) => {
      if (orderId <= WARM_UPS) return void await given.database.execute((await ctx.transaction()).client, "select 1");
      this.#runs++;
      await handler(ctx, this);
    }, { maxAttempts: 1, ...policy });
    const acknowledge: Backend["acknowledge"] = async (...args) => {
      if (this.#runs === 1) await beforeOpening?.();
      return await backendOf(storage).acknowledge(...args);
    };
    const delayed = beforeOpening ? given.changed({ acknowledge }, backendOf(storage)) : storage;
    this.outbox = given.outbox([ledger], { storage: delayed, events: [StockReserved] });
    // Firing first works behind a pooler too, where nothing would wake the relay.
    this.#relay = given.fire(this.outbox, ...upTo(WARM_UPS + deliveries).map((n) => order(n)))
      .then(() => given.relay(this.outbox, { concurrency: 1 }));
  }

  get runs(): number {
    return this.#runs;
  }

  /** Waits until the relay has no request of its own under way. */
  async idle(): Promise<void> {
    await (await this.#relay).idle();
  }

  /** Waits until every delivery has ended, and stops the relay. */
  async result(): Promise<Result> {
    await this.#relay;
    // Direct SQL, since the storage's own connections may be the subject of the test.
    const { query, table } = this.#given.database;
    const owed = `select id from ${table("deliveries")} where status not in ('succeeded', 'dead')`;
    await waitFor(async () => (await query(owed)).length === 0, { what: "the deliveries to end" });
    return await this.stop();
  }

  async stop(): Promise<Result> {
    await this[Symbol.asyncDispose]();
    const outcomes = (await this.#given.rows()).map(({ status, attempts }) => `${status} ${attempts}`);
    assert.deepEqual(outcomes.splice(0, WARM_UPS), Array(WARM_UPS).fill("succeeded 1"));
    return { runs: this.#runs, notes: await this.#given.notes(), outcomes };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await (await this.#relay).stop();
  }
}

/** Runs one delivery in a {@linkcode WarmRelay}. */
export async function deliverWarm(given: Given, handler: Handler, options?: WarmRelayOptions): Promise<Result> {
  await using warm = new WarmRelay(given, handler, options);
  return await warm.result();
}

/** Expects the handler to run once, fail with this error and leave no work. */
export async function assertFailsOnce(
  given: Given,
  handler: Handler,
  error: RegExp,
  options?: WarmRelayOptions,
): Promise<void> {
  assert.deepEqual(await deliverWarm(given, handler, options), { runs: 1, notes: [], outcomes: ["dead 1"] });
  assert.match((await given.rows()).at(-1)!.lastError!, error);
}

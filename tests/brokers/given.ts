import assert from "node:assert/strict";
import { type Client, createClient } from "@libsql/client";
import {
  createOutbox,
  deliverPending,
  type DeliveryContext,
  event,
  fireAll,
  type Outbox,
  type Receiver,
  receiver,
  type ReceiverOptions,
  type TaskBackend,
} from "../../mod.ts";
import type { DeliveryRecord } from "../../src/storage/contract/records.ts";
import { libsqlStorage } from "../../src/storage/sqlite/mod.ts";
import { temporaryFile } from "../support/databases.ts";
import { waitFor } from "../support/wait_for.ts";
import { backendOf } from "../../src/storage/contract/backend.ts";

export const OrderPlaced = event<{ orderId: number }>("orders.placed");

/** What a receiver does, and with which options. */
export interface Mail {
  readonly run?: (orderId: number, ctx: DeliveryContext) => unknown;
  readonly options?: ReceiverOptions;
}

/** The one receiver of these tests, which runs in a task. */
export function mail({ run = () => {}, options = {} }: Mail = {}): Receiver {
  return receiver(OrderPlaced, "mail", ({ orderId }, ctx) => run(orderId, ctx), { site: "task", ...options });
}

/** A database file shared with other processes. */
export class Fixture implements AsyncDisposable {
  readonly #file = temporaryFile();
  readonly #open: (Client | Outbox)[] = [];

  get url(): string {
    return this.#file.url;
  }

  static async new(): Promise<Fixture> {
    const place = new Fixture();
    const client = place.#client();
    await libsqlStorage(client).migrate();
    await client.execute("create table ran (order_id integer, process text)");
    return place;
  }

  /** An outbox with a separate client, simulating another process. */
  outbox(tasks: TaskBackend, how: Mail = {}): Outbox {
    const poll = { milliseconds: 50 };
    const outbox = createOutbox({
      storage: libsqlStorage(this.#client()),
      receivers: [mail(how)],
      tasks,
      settings: { poll },
    });
    this.#open.unshift(outbox);
    return outbox;
  }

  /** Fires the given number of orders. */
  async fire(outbox: Outbox, orders = 1): Promise<void> {
    const events = Array.from({ length: orders }, (_, i) => OrderPlaced({ orderId: i + 1 }));
    await outbox.transaction((tx) => fireAll(tx, events));
  }

  rows(outbox: Outbox): Promise<DeliveryRecord[]> {
    return backendOf(outbox.storage).findDeliveries({});
  }

  /** Waits until every delivery has this status, and gives the attempts of each. */
  async all(outbox: Outbox, status: string): Promise<number[]> {
    await waitFor(async () => (await this.rows(outbox)).every((row) => row.status === status), {
      what: `every delivery to be ${status}`,
    });
    return (await this.rows(outbox)).map((row) => row.attempts);
  }

  /** Expires every lease, as the time after a crash would. */
  async lapse(outbox: Outbox): Promise<void> {
    const update = "update owed_deliveries set leased_until = 1 where leased_until is not null";
    await outbox.transaction((tx) => (tx.client as Client).execute(update));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const each of this.#open) await each.close();
    await this.#file[Symbol.asyncDispose]();
  }

  #client(): Client {
    const client = createClient({ url: this.#file.url });
    this.#open.push(client);
    return client;
  }
}

/** Runs a pass now and two more after the leases have lapsed, as a relay does while the workers are behind. */
export async function enqueueThreeTimes(outbox: Outbox): Promise<void> {
  await deliverPending(outbox);
  for (const hours of [1, 2]) await deliverPending(outbox, { now: new Date(Date.now() + hours * 3_600_000) });
}

/** Fails unless each order ran exactly once. */
export function assertOnce(ran: readonly number[], orders: number): void {
  assert.deepEqual([...ran].sort((a, b) => a - b), Array.from({ length: orders }, (_, i) => i + 1));
}

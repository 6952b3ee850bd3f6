import { type Client, createClient } from "@libsql/client";
import { libsqlStorage } from "../../../../src/storage/sqlite/mod.ts";
import type { KeptMessage } from "../../../../src/storage/contract/inbox.ts";
import type { ClaimedDelivery } from "../../../../src/storage/contract/records.ts";
import { type Backend, backendOf } from "../../../../src/storage/contract/backend.ts";
import { temporaryFile } from "../../../support/databases.ts";
import { aDelivery, anEvent, range } from "../../../suite/storage/samples.ts";

/** A migrated database in a file, and clients on it. */
export class GivenFile implements AsyncDisposable {
  readonly file = temporaryFile();
  readonly #open: { close(): unknown }[] = [];

  static async migrated(): Promise<GivenFile> {
    const given = new GivenFile();
    await given.storage().migrate();
    return given;
  }

  client(options: { concurrency?: number; timeout?: number } = {}): Client {
    const client = createClient({ url: this.file.url, ...options });
    this.#open.push(client);
    return client;
  }

  storage(client = this.client()): Backend {
    const storage = backendOf(libsqlStorage(client));
    this.#open.unshift(storage);
    return storage;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const each of this.#open) await each.close();
    await this.file[Symbol.asyncDispose]();
  }
}

/** Writes `count` events with one delivery each. */
export async function fire(storage: Backend, count = 1, receiverKey = "stock.reserve"): Promise<void> {
  const events = range(count).map(() => anEvent());
  const newDeliveries = events.map((event) => aDelivery(event, { receiverKey }));
  await storage.transaction((tx) => storage.append(tx, events, newDeliveries));
}

export function claim(storage: Backend, limit = 100, leaseMs = 60_000): Promise<ClaimedDelivery[]> {
  return storage.claim({ worker: "worker-a", limit, receivers: [{ key: "stock.reserve", leaseMs }] });
}

export async function count(client: Client, table: string): Promise<number> {
  return Number((await client.execute(`select count(*) as n from ${table}`)).rows[0]!.n);
}

export function aMessage(messageId: string, bytes = 2): KeptMessage {
  return {
    consumer: "billing",
    messageId,
    topic: "orders",
    version: 1,
    key: null,
    body: new Uint8Array(bytes),
    headers: {},
  };
}

import { fire, type Outbox } from "../../../mod.ts";
import { openStorage } from "../../../src/cli/open_storage.ts";
import { freshDatabase, temporaryFile } from "../databases.ts";
import bind, { Noted } from "./apps/function.ts";
import { app, commandHost, type Ended, relay } from "./command.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

/** The sample application on a private database, with helpers to run the CLI. */
export interface Shop extends AsyncDisposable {
  readonly url: string;
  readonly outbox: Outbox;
  fire(count: number): Promise<string[]>;
  /** How many deliveries have each status. */
  statuses(): Promise<Record<string, number>>;
  command(name: string, ...args: string[]): Promise<Ended>;
  piped(input: string, name: string, ...args: string[]): Promise<Ended>;
  /** The command without an application named. */
  bare(...args: string[]): Promise<Ended>;
}

/** Migrates the database and opens the application. */
export async function shop(place: AsyncDisposable & { readonly url: string }): Promise<Shop> {
  const env = { DATABASE_URL: place.url };
  const { storage } = await openStorage(place.url);
  await storage.migrate();
  const outbox = bind(storage);
  const host = commandHost(env);
  return {
    url: place.url,
    outbox,
    fire: (count) =>
      outbox.transaction(async (tx) => {
        const ids: string[] = [];
        for (let n = 0; n < count; n++) ids.push((await fire(tx, Noted({ n })))!);
        return ids;
      }),
    statuses: async () => {
      const counts: Record<string, number> = {};
      for (const { status } of await backendOf(storage).findDeliveries({})) counts[status] = (counts[status] ?? 0) + 1;
      return counts;
    },
    command: (name, ...args) => host.relay([name, app("function"), ...args]),
    piped: (input, name, ...args) => relay([name, app("function"), ...args], { env, input }),
    bare: (...args) => host.relay(args),
    [Symbol.asyncDispose]: async () => {
      await host[Symbol.asyncDispose]();
      await outbox.close();
      await place[Symbol.asyncDispose]();
    },
  };
}

/** Database factories by backend. */
export const places: Record<string, () => Promise<AsyncDisposable & { readonly url: string }>> = {
  libSQL: () => Promise.resolve(temporaryFile()),
  Postgres: freshDatabase,
};

/** Finds the example shop in a clone, and ends the command if the shop's guard objects to the database. */
import { existsSync } from "node:fs";
import type { Outbox } from "../core.ts";
import { type AppModule, loadModule, type ShopGuard } from "./app_module.ts";
import { UsageError } from "./exit_codes.ts";
import { importApp } from "./import_app.ts";
import { type OpenedStorage, openStorage } from "./open_storage.ts";

/** The example shop, opened on a database. */
export interface ExampleShop {
  readonly outbox: Outbox;
  readonly guard: ShopGuard;
  /** The database, for messages. */
  readonly database: string;
}

/** The shop's database if `DATABASE_URL` is not set, in the working directory. No other application has a default. */
const SHOP_FILE = "owed.db";

/** @throws {Error} if the shop does not load. A copy installed from Git has the shop, but not its dependencies. */
export async function loadExampleShop(name: string): Promise<AppModule> {
  const url = exampleShopUrl();
  if (url === undefined) {
    throw new UsageError(
      "Cannot start without an application: name the module that exports its outbox, as ./outbox.ts",
    );
  }
  return await loadModule(() => importApp(url), name, "name the module that exports your outbox, as ./outbox.ts");
}

/** Opens the shop's own file, which the command creates and migrates. */
export async function openShopFile(): Promise<OpenedStorage> {
  return { ...await openStorage(`file:${SHOP_FILE}`), migratesItself: true };
}

/** Whether this copy of the library has the shop, and the shop's file is in the working directory. */
export function hasShopFile(): boolean {
  return exampleShopUrl() !== undefined && existsSync(SHOP_FILE);
}

function exampleShopUrl(): string | undefined {
  const url = new URL("../../examples/shop/outbox.ts", import.meta.url);
  // From the bundle in dist/, that path would lead out of the package.
  return url.protocol === "file:" && import.meta.url.endsWith(".ts") && existsSync(url) ? url.href : undefined;
}

/** @throws {UsageError} if the database holds anything but the shop's data */
export async function requireOnlyShopData({ outbox, guard, database }: ExampleShop): Promise<void> {
  const found = await guard.findForeignData(outbox);
  if (found !== undefined) throw refusal(database, found);
}

/**
 * Runs work that lasts, and stops it if another application begins to use the database.
 *
 * @throws {UsageError} after the work has stopped for that reason
 */
export async function whileOnlyShopData<R>(
  { outbox, guard, database }: ExampleShop,
  stop: AbortSignal,
  work: (signal: AbortSignal) => Promise<R>,
): Promise<R> {
  const ended = new AbortController();
  void guard.waitForForeignData(outbox, ended.signal).then((found) => found && ended.abort(refusal(database, found)));
  try {
    const result = await work(AbortSignal.any([stop, ended.signal]));
    ended.signal.throwIfAborted();
    return result;
  } finally {
    ended.abort();
  }
}

function refusal(database: string, found: string): UsageError {
  return new UsageError(
    `Cannot run the example shop on ${database}: it holds data that is not the shop's (${found}); name the module ` +
      `that exports your outbox, as ./outbox.ts, or give the shop an empty database`,
  );
}

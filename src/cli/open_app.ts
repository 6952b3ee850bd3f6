// Finds the outboxes that a command works on: those exported by the module named as APP, those built into a custom
// executable, or a fallback.

import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { coreOf, listOutboxes, type Outbox } from "../core.ts";
import { anyEvent } from "../declaration/event.ts";
import { type Receiver, receiver } from "../declaration/receiver.ts";
import { MigrationsMissing } from "../errors.ts";
import { createOutbox } from "../outbox.ts";
import { type AppModule, buildOutbox, isAnyOutbox, isRecord, loadModule, nameOf, requireOutbox } from "./app_module.ts";
import { fileNamingDatabase, warnOfUnloadedUrl } from "./env_files.ts";
import { type ExampleShop, hasShopFile, loadExampleShop, openShopFile, requireOnlyShopData } from "./example_shop.ts";
import { UsageError } from "./exit_codes.ts";
import { importApp } from "./import_app.ts";
import { configureLogging, logLevel } from "./logging.ts";
import { commandNames } from "./command_names.ts";
import { rejectOtherTables } from "./other_tables.ts";
import { didYouMean, printNotice } from "./output.ts";
import { databaseLabel, type OpenedStorage, openPlaceholder, openStorage } from "./open_storage.ts";
import { namespaceOf, warnOfUnusedNamespace } from "./unused_settings.ts";
import process from "node:process";
import { MODULE_PLACEHOLDER, setInvocation } from "../util/command_line.ts";
import { backendOf } from "../storage/contract/backend.ts";

/** An application's outbox, ready for a command. */
export interface App {
  readonly outbox: Outbox;
  /** The outbox's own name, if it has one. */
  readonly outboxName: string | undefined;
  /** The name given on the command line. */
  readonly name: string;
  /** The database, for messages. */
  readonly database: string;
  /** A short label for prompts: host and name, or file path. */
  readonly label: string;
  /** Whether the database is migrated automatically. */
  readonly migratesItself: boolean;
  /** Whether the command has opened a file that does not exist yet. */
  readonly isNew?: boolean;
  /** An application with its declarations, or direct table access without any. */
  readonly kind: "declared" | "tables";
  /** Present if the application is the example shop. */
  readonly exampleShop?: ExampleShop;
}

/** The outboxes that a command covers. */
export interface Apps {
  readonly apps: readonly App[];
  /** Whether the module exports a record, which `--outbox` has not narrowed to one. Results are then given by name. */
  readonly isRecord: boolean;
}

/** Which application a command works on. */
export interface AppRequest {
  /** What the command line names. */
  readonly app: string | undefined;
  /**
   * The fallback when no application is named or built in. `tables` needs no declarations. `example` loads the example
   * shop.
   */
  readonly fallback: "tables" | "example";
  /** Whether the command migrates, or prints migrations. It then never uses a default database. */
  readonly isMigration?: boolean;
  /** Receiver keys to register as placeholders when there is no application. */
  readonly receivers?: readonly string[];
  /** Whether the command works without connecting. */
  readonly isOffline?: boolean;
  /** Awaited before the command opens `DATABASE_URL` itself, with logging set up. */
  readonly beforeOpening?: (() => Promise<void>) | undefined;
}

/** The application that a custom entry point uses when the command line names none. */
export interface BuiltIn {
  /** Imports the application's module. */
  readonly load?: (() => Promise<unknown>) | undefined;
}

/** What applies to every command. */
interface CommonOptions {
  readonly builtIn: BuiltIn;
  /** The names given with `--outbox`. */
  readonly wanted: readonly string[];
  /** The paths given with `--env-file`. */
  readonly envFiles: readonly string[];
}

let common: CommonOptions = { builtIn: {}, wanted: [], envFiles: [] };

/** Sets the options for the commands that follow. */
export function setCommonOptions(options: CommonOptions): void {
  common = { ...options, wanted: [...new Set(options.wanted)] };
}

/**
 * Opens the one outbox that a command works on.
 *
 * @throws {UsageError} listing the names, if `--outbox` must choose among them
 */
export async function openApp(request: AppRequest): Promise<App> {
  return (await openApps(request, true)).apps[0]!;
}

/**
 * Loads the named module's `outbox` or default export; a function receives the storage selected by `DATABASE_URL`.
 * Without a module, uses the built-in application, or else the fallback with a notice.
 *
 * @throws {UsageError | Error} if the module is missing, throws, or exports no outbox
 */
export async function openApps(request: AppRequest, needsOne = false): Promise<Apps> {
  const { fallback } = request;
  const { wanted, envFiles } = common;
  const app = withoutPlaceholder(request.app);
  const isUnnamed = app === undefined && !hasBuiltIn();
  const usesTables = isUnnamed && fallback !== "example";
  setInvocation({ module: app === undefined ? null : printableModule(app), hasDeclarations: !usesTables, envFiles });
  if (isUnnamed && wanted.length > 0) {
    throw new UsageError("--outbox needs an application; name the module that exports your outboxes, as ./outbox.ts");
  }
  if (usesTables) return alone(await openTables(request));

  const name = app ?? (isUnnamed ? "the example shop" : "this relay's application");
  const module = isUnnamed ? await loadExampleShop(name) : await moduleOf(app, name);
  const { exported } = module;
  // After the module, which may configure LogTape itself.
  await configureLogging(logLevel());
  if (typeof exported === "function") return alone(await openFunction(module, name, isUnnamed, request));
  if (!isRecord(exported)) {
    const opened = alone(ownApp(requireOutbox(exported, name), name));
    warnOfUnusedSettings([opened.apps[0]!.outbox]);
    return opened;
  }
  const keys = choose(Object.keys(exported), name, needsOne);
  for (const member of Object.values(exported).filter(isAnyOutbox)) requireOutbox(member, name);
  listOutboxes(exported, `use the application "${name}"`);
  // A setting may be meant for an outbox that `--outbox` leaves out.
  warnOfUnusedSettings(Object.values(exported));
  return { apps: keys.map((key) => ownApp(exported[key]!, `${name} (${key})`)), isRecord: wanted.length !== 1 };
}

function hasBuiltIn(): boolean {
  return common.builtIn.load !== undefined;
}

/** Loads the module at this path or URL, or else the built-in one. */
async function moduleOf(app: string | undefined, name: string): Promise<AppModule> {
  if (app === undefined) return await loadModule(common.builtIn.load!, name);
  const url = urlOf(app);
  return await loadModule(() => importApp(url), name);
}

/** Opens the database in `DATABASE_URL`, if that is set. */
async function openConfigured(
  { isOffline, beforeOpening }: AppRequest,
  hasModule: boolean,
): Promise<OpenedStorage | undefined> {
  const url = process.env.DATABASE_URL;
  if (!url) return undefined;
  if (beforeOpening) {
    await configureLogging(logLevel());
    await beforeOpening();
  }
  return await openStorage(url, !isOffline, hasModule);
}

/** With a default database, a forgotten variable would run a healthy relay, or a migration, on an empty one. */
function noDatabase(alternative = ""): UsageError {
  const path = fileNamingDatabase();
  const remedy = path === undefined
    ? "set it, for example to postgres://localhost/shop or file:shop.db"
    : `pass --env-file ${path} to use the one in that file`;
  return new UsageError(`Cannot choose a database: DATABASE_URL is not set; ${remedy}${alternative}`);
}

/** Reports the settings that do not reach outboxes that opened their own database. */
function warnOfUnusedSettings(outboxes: readonly Outbox[]): void {
  warnOfUnloadedUrl();
  warnOfUnusedNamespace(outboxes);
}

/** Gives the storage that `DATABASE_URL` selects to a module's function. */
async function openFunction(
  { exported, exampleShopGuard: guard }: AppModule,
  name: string,
  isUnnamed: boolean,
  request: AppRequest,
): Promise<App> {
  const { isOffline = false, isMigration = false } = request;
  const configured = await openConfigured(request, true);
  const usesShopFile = configured === undefined && guard !== undefined && !isMigration;
  // Without a database, the function is still called: it may not use its argument, or only be asked for declarations.
  const opened = configured ?? await (usesShopFile ? openShopFile() : openPlaceholder(noDatabase));
  const outbox = await buildOutbox(exported as () => unknown, opened.storage, name);
  // The function may ignore its argument. `withOrm` gives a view of it, which has the same migrations.
  if (backendOf(outbox.storage).migrations[0] !== backendOf(opened.storage).migrations[0]) {
    warnOfUnusedSettings([outbox]);
    return ownApp(outbox, name);
  }
  if (configured === undefined && !usesShopFile && (isMigration || !isOffline)) {
    await outbox.close();
    throw noDatabase();
  }
  if (isUnnamed) printNotice(`owed: no application named; this is ${name}, on ${describeDatabase(opened)}`);
  warnOfUnusedNamespace([outbox]);
  const app = appOf(outbox, name, opened, "declared");
  if (guard === undefined) return app;
  const exampleShop: ExampleShop = { outbox, guard, database: opened.address };
  try {
    if (!isOffline && !opened.isNew) await requireOnlyShopData(exampleShop);
  } catch (error) {
    await outbox.close();
    throw error;
  }
  return { ...app, exampleShop };
}

/**
 * Commands suggested in an application's logs have a placeholder for APP, because it does not know its module's path.
 * If one is pasted unchanged, use the built-in application, or else ask for the path.
 */
function withoutPlaceholder(app: string | undefined): string | undefined {
  if (app !== MODULE_PLACEHOLDER) return app;
  if (hasBuiltIn()) return undefined;
  throw new UsageError(`Replace ${app} with the path of the module that exports your outbox, such as ./outbox.ts`);
}

/** How suggested commands name the module. A URL with a user name or query may hold a token, so it is not printed. */
function printableModule(app: string): string {
  if (isUrl(app)) return /\/\/[^/]*@|\?/.test(app) ? MODULE_PLACEHOLDER : app;
  return app.startsWith("-") ? `./${app}` : app;
}

function alone(app: App): Apps {
  choose(app.outboxName === undefined ? [] : [app.outboxName], app.name, true);
  return { apps: [app], isRecord: false };
}

/** Applies `--outbox` to the names that an application exports. */
function choose(names: readonly string[], app: string, needsOne: boolean): readonly string[] {
  const { wanted } = common;
  const exported = names.length === 0 ? "an outbox without a name" : names.join(", ");
  const unknown = wanted.find((name) => !names.includes(name));
  if (unknown !== undefined) {
    throw new UsageError(`There is no outbox "${unknown}"${didYouMean(unknown, names)}; ${app} exports ${exported}`);
  }
  const chosen = wanted.length > 0 ? wanted : names;
  if (!needsOne || chosen.length <= 1) return chosen;
  throw new UsageError(`This command works on one outbox; choose it with --outbox NAME. ${app} exports ${exported}`);
}

/** Uses getters because a libSQL storage knows its address only after connecting. */
function ownApp(outbox: Outbox, name: string): App {
  const outboxName = nameOf(outbox);
  return {
    outbox,
    outboxName,
    name,
    get database() {
      return outbox.storage.address;
    },
    get label() {
      return labelOf(this.database, outbox);
    },
    migratesItself: false,
    kind: "declared",
  };
}

/** Creates an outbox without declarations, for commands that only need the rows. */
async function openTables(request: AppRequest): Promise<App> {
  const { receivers = [], isMigration } = request;
  const mayUseShopFile = (): boolean => !isMigration && hasShopFile() && fileNamingDatabase() === undefined;
  const opened = await openConfigured(request, false) ?? (mayUseShopFile() ? await openShopFile() : undefined);
  if (opened === undefined) throw noDatabase(", or name the module that exports your outbox, as ./outbox.ts");
  await configureLogging(logLevel());
  printNotice(`owed: no application named; on the tables of ${describeDatabase(opened)}`);
  const outbox = createOutbox({ storage: opened.storage, receivers: [...new Set(receivers)].map(placeholderReceiver) });
  warnOfUnusedNamespace([outbox]);
  return appOf(outbox, opened.address, opened, "tables");
}

function placeholderReceiver(key: string): Receiver {
  try {
    return receiver(anyEvent, key, () => {});
  } catch (error) {
    throw new UsageError((error as Error).message);
  }
}

function appOf(outbox: Outbox, name: string, opened: OpenedStorage, kind: App["kind"]): App {
  const { address: database, migratesItself, isNew } = opened;
  const outboxName = nameOf(outbox);
  const label = labelOf(database, outbox);
  return { outbox, outboxName, name, database, label, migratesItself, isNew, kind };
}

/** Outboxes may share a database, so a prompt also names the schema or prefix, and the outbox. */
function labelOf(database: string, outbox: Outbox): string {
  const name = nameOf(outbox);
  const details = [namespaceOf(outbox.storage) ?? [], name === undefined ? [] : `outbox ${name}`].flat();
  return databaseLabel(database) + details.map((detail) => ` (${detail})`).join("");
}

function describeDatabase({ address }: OpenedStorage): string {
  return process.env.DATABASE_URL ? address : `the libSQL file ${databaseLabel(address)}, as DATABASE_URL is not set`;
}

/**
 * Checks that the database is reachable and fully migrated.
 *
 * @throws {MigrationsMissing} if a configured database has pending migrations
 */
export async function requireMigrated({ outbox, migratesItself, kind }: App): Promise<void> {
  const storage = backendOf(outbox.storage);
  if (migratesItself) await storage.migrate();
  const missing = await storage.pendingMigrations();
  if (missing.length > 0) {
    // Row-level security may be hiding the records, and migrating would not help then.
    await coreOf(outbox, "check the database").databaseCheck.require();
    if (kind === "tables") await rejectOtherTables(outbox);
    throw new MigrationsMissing(storage, missing);
  }
}

// A scheme needs at least two letters, so that C:\shop\outbox.ts is a path.
function isUrl(app: string): boolean {
  return /^[a-z][a-z+.-]+:/i.test(app);
}

function urlOf(app: string): string {
  if (isUrl(app)) return app;
  const path = resolve(process.cwd(), app);
  if (existsSync(path)) return pathToFileURL(path).href;
  throw new UsageError(
    `Cannot load the application "${app}"${
      didYouMean(app, commandNames, "the command ")
    }: there is no file ${path}; name the module that exports its outbox, ` +
      `or see owed --help for the commands`,
  );
}

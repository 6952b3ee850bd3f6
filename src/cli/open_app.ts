// Finds the outboxes that a command works on: those exported by the module named as APP, those built into a custom
// executable, or a fallback.

import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { coreOf, inside, listOutboxes, type Outbox } from "../core.ts";
import { anyEvent } from "../declaration/event.ts";
import { type Receiver, receiver } from "../declaration/receiver.ts";
import { MigrationsMissing } from "../errors.ts";
import { createOutbox } from "../outbox.ts";
import type { Storage } from "../storage/storage.ts";
import { warnOfUnloadedUrl } from "./env_files.ts";
import { UsageError } from "./exit_codes.ts";
import { importAdvice, importApp } from "./import_app.ts";
import { configureLogging, logLevel } from "./logging.ts";
import { commandNames } from "./command_names.ts";
import { didYouMean, printNotice } from "./output.ts";
import { databaseLabel, type OpenedStorage, openStorage } from "./open_storage.ts";
import process from "node:process";
import { MODULE_PLACEHOLDER, setInvocation } from "../util/command_line.ts";

const EXPECTED = "an outbox, or a function that makes one from a storage, as `outbox` or as the default export";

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
  /** The user's application, the example shop, or direct table access without declarations. */
  readonly kind: "own" | "example" | "tables";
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
   * The fallback when no application is named or built in. `tables` needs no declarations; `new tables` may also create
   * the default file. `example` loads the example shop. `example on its own database` rejects a configured database, so
   * the shop's declarations never change real rows.
   */
  readonly fallback: "tables" | "new tables" | "example" | "example on its own database";
  /** Receiver keys to register as placeholders when there is no application. */
  readonly receivers?: readonly string[];
  /** Whether the command works without connecting. */
  readonly isOffline?: boolean;
}

/** The application compiled into a custom executable, if any. */
let builtIn: unknown;
/** The names given with `--outbox`. */
let wanted: readonly string[] = [];
/** The paths given with `--env-file`. */
let envFiles: readonly string[] = [];

/** Sets the application to use when the command line names none, and the options that every command takes. */
export function setCommonOptions(app: unknown, outboxes: readonly string[], files: readonly string[]): void {
  builtIn = app;
  wanted = [...new Set(outboxes)];
  envFiles = files;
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
export async function openApps(
  { app: named, fallback, receivers = [], isOffline }: AppRequest,
  needsOne = false,
): Promise<Apps> {
  const app = withoutPlaceholder(named);
  const open = (): Promise<OpenedStorage> => openStorage(process.env.DATABASE_URL, !isOffline);
  const isBuiltIn = app === undefined && builtIn !== undefined;
  const usesTables = app === undefined && !isBuiltIn && (fallback === "tables" || fallback === "new tables");
  setInvocation({ module: app === undefined ? null : printableModule(app), hasDeclarations: !usesTables, envFiles });
  if (app === undefined && !isBuiltIn) {
    if (wanted.length > 0) {
      throw new UsageError("--outbox needs an application; name the module that exports your outboxes, as ./outbox.ts");
    }
    if (usesTables) return alone(await openTables(await open(), receivers, fallback === "new tables"));
    return alone(await openExample(await open(), fallback !== "example"));
  }
  const name = app ?? "this relay's application";
  const exported = isBuiltIn ? builtIn : await load(urlOf(app!), name);
  // After the module, which may configure LogTape itself.
  await configureLogging(logLevel());
  if (isRecord(exported)) {
    const keys = choose(Object.keys(exported), name, needsOne);
    for (const member of Object.values(exported).filter(isAnyOutbox)) requireOutbox(member, name);
    listOutboxes(exported, `use the application "${name}"`);
    const apps = keys.map((key) => ownApp(exported[key]!, `${name} (${key})`));
    return { apps, isRecord: wanted.length !== 1 };
  }
  if (typeof exported !== "function") {
    warnOfUnloadedUrl();
    return alone(ownApp(requireOutbox(exported, name), name));
  }
  const opened = await open();
  // Without this notice, a variable missing in production would run a healthy relay on an empty database.
  if (opened.isDefault) {
    printNotice(`owed: DATABASE_URL is not set; using the libSQL file ${databaseLabel(opened.address)}`);
  }
  return alone(appOf(requireOutbox(await build(exported, opened.storage, name), name), name, opened, "own"));
}

/**
 * Commands suggested in an application's logs have a placeholder for APP, because it does not know its module's path.
 * If one is pasted unchanged, use the built-in application, or else ask for the path.
 */
function withoutPlaceholder(app: string | undefined): string | undefined {
  if (app !== MODULE_PLACEHOLDER) return app;
  if (builtIn !== undefined) return undefined;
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

/** Whether an export is meant as an object of outboxes, even those of another copy of the library. */
function isRecord(value: unknown): value is Readonly<Record<string, Outbox>> {
  return !Array.isArray(value) && !isAnyOutbox(value) && Object.values(Object(value)).some(isAnyOutbox);
}

/** Applies `--outbox` to the names that an application exports. */
function choose(names: readonly string[], app: string, needsOne: boolean): readonly string[] {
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
      return labelOf(this.database, outboxName);
    },
    migratesItself: false,
    kind: "own",
  };
}

async function openExample(opened: OpenedStorage, defaultDatabaseOnly: boolean): Promise<App> {
  const name = "the example shop";
  if (defaultDatabaseOnly && !opened.migratesItself) {
    throw new UsageError(
      `Cannot do that in ${opened.address} without an application: it would use the declarations of ${name}; name the ` +
        `module that exports your outbox, as ./outbox.ts`,
    );
  }
  const exported = await load(exampleShop(), name);
  await configureLogging(logLevel());
  printNotice(`owed: no application named; this is ${name}, on ${describeDatabase(opened)}`);
  // deno-lint-ignore ban-types -- the shop exports one
  return appOf(requireOutbox(await build(exported as Function, opened.storage, name), name), name, opened, "example");
}

/** Creates an outbox without declarations, for commands that only need the rows. */
async function openTables(opened: OpenedStorage, receivers: readonly string[], mayBeNew: boolean): Promise<App> {
  // A new, empty file would misleadingly report that nothing is owed.
  if (opened.isDefault && opened.isNew && !mayBeNew) {
    throw new UsageError(
      `Cannot find an outbox: no application is named, DATABASE_URL is not set, and there is no file ` +
        `${databaseLabel(opened.address)}; name the module that exports your outbox, as ./outbox.ts`,
    );
  }
  await configureLogging(logLevel());
  printNotice(`owed: no application named; on the tables of ${describeDatabase(opened)}`);
  const outbox = createOutbox({ storage: opened.storage, receivers: [...new Set(receivers)].map(placeholderReceiver) });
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
  const { address: database, migratesItself } = opened;
  const outboxName = nameOf(outbox);
  return { outbox, outboxName, name, database, label: labelOf(database, outboxName), migratesItself, kind };
}

function nameOf(outbox: Outbox): string | undefined {
  return coreOf(outbox, "open the application").name;
}

/** Outboxes may share a database, so a prompt also names the outbox. */
function labelOf(database: string, outboxName: string | undefined): string {
  return databaseLabel(database) + (outboxName === undefined ? "" : ` (outbox ${outboxName})`);
}

function describeDatabase({ address, isDefault }: OpenedStorage): string {
  return isDefault ? `the libSQL file ${databaseLabel(address)}, as DATABASE_URL is not set` : address;
}

/**
 * Checks that the database is reachable and fully migrated.
 *
 * @throws {MigrationsMissing} if a configured database has pending migrations
 */
export async function requireMigrated({ outbox, migratesItself }: App): Promise<void> {
  const { storage } = outbox;
  if (migratesItself) await storage.migrate();
  const missing = await storage.pendingMigrations();
  if (missing.length > 0) {
    // Row-level security may be hiding the records, and migrating would not help then.
    await coreOf(outbox, "check the database").databaseCheck.require();
    throw new MigrationsMissing(storage, missing);
  }
}

function exampleShop(): string {
  const url = new URL("../../examples/shop/outbox.ts", import.meta.url);
  // From the bundle in dist/, that path would lead out of the package.
  if (url.protocol === "file:" && import.meta.url.endsWith(".ts") && existsSync(url)) return url.href;
  throw new UsageError("Cannot start without an application: name the module that exports its outbox, as ./outbox.ts");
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

async function load(url: string, name: string): Promise<unknown> {
  let module: { outbox?: unknown; default?: unknown; outboxes?: unknown };
  try {
    module = await importApp(url);
  } catch (error) {
    warnOfUnloadedUrl();
    throw new Error(`Cannot load the application "${name}": its module does not load${importAdvice(error)}`, {
      cause: error,
    });
  }
  // A CommonJS module's exports arrive as its default export, and Node detects only some of their names.
  if (module.outbox === undefined && isCommonJsExports(module.default)) module = module.default;
  // The default export may be something else, such as a web application.
  const isApp = typeof module.default === "function" || isAnyOutbox(module.default);
  const exported = module.outbox ?? (isApp ? module.default : module.outboxes ?? module.default);
  if (exported === undefined) {
    const names = Object.keys(module).join(", ") || "nothing";
    throw new Error(`Cannot use the application "${name}": expected it to export ${EXPECTED}; it exports ${names}`);
  }
  return exported;
}

function isCommonJsExports(value: unknown): value is object {
  if (typeof value !== "object" || value === null) return false;
  // A record may have an outbox that is named "default".
  const isMember = (key: string, member: unknown) => inside in Object(member) && nameOf(member as Outbox) === key;
  return ["__esModule", "outbox", "outboxes", "default"]
    .some((key) => key in value && !isMember(key, Reflect.get(value, key)));
}

// deno-lint-ignore ban-types -- whatever function the module exports; what it returns is checked
async function build(make: Function, storage: Storage, name: string): Promise<unknown> {
  try {
    return await make(storage);
  } catch (error) {
    throw new Error(`Cannot use the application "${name}": its function threw`, { cause: error });
  }
}

/** Whether a value is an outbox of any copy of the library. */
function isAnyOutbox(value: unknown): boolean {
  return "joining" in Object(value) && "storage" in Object(value);
}

function requireOutbox(value: unknown, name: string): Outbox {
  if (typeof value === "object" && value !== null) {
    if (inside in value) return value as unknown as Outbox;
    if (Array.isArray(value)) listOutboxes(value as never, `use the application "${name}"`);
    if (isAnyOutbox(value)) {
      throw new Error(
        `Cannot use the application "${name}": its outbox was made by another copy of @owed/outbox than this relay; ` +
          `run the relay of the copy that it imports, and without a loader such as tsx that compiles packages again`,
      );
    }
  }
  const got = value === null ? "null" : typeof value;
  const several = got === "object" ? ". For several, export an object whose values are outboxes" : "";
  throw new Error(`Cannot use the application "${name}": expected it to export ${EXPECTED}; got ${got}${several}`);
}

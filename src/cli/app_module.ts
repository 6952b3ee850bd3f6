/** Finds the application among a module's exports, and checks that it is an outbox. */
import { coreOf, inside, listOutboxes, type Outbox } from "../core.ts";
import type { Storage } from "../storage/contract/storage.ts";
import { INSTALL_ADVICE } from "../util/copies.ts";
import { warnOfUnreadFiles } from "./env_files.ts";
import { ModuleLoadError } from "./load_advice.ts";

const EXPECTED = "an outbox, or a function that makes one from a storage, as `outbox` or as the default export";

/** The exports of examples/shop/guard.ts. Each resolves with what it found that is not the shop's, if anything. */
export interface ShopGuard {
  findForeignData(outbox: Outbox): Promise<string | undefined>;
  waitForForeignData(outbox: Outbox, signal: AbortSignal): Promise<string | undefined>;
}

/** What the command takes from an application's module. */
export interface AppModule {
  /** An outbox, a function that makes one, or an object of outboxes. Not yet checked. */
  readonly exported: unknown;
  /** Present if the module is the example shop's. */
  readonly exampleShopGuard?: ShopGuard | undefined;
}

interface Exports {
  readonly outbox?: unknown;
  readonly outboxes?: unknown;
  readonly default?: unknown;
  readonly exampleShopGuard?: ShopGuard;
}

/**
 * @param remedy replaces the usual advice for a module that does not load
 * @throws {Error} if the module throws, or exports no application
 */
export async function loadModule(load: () => Promise<unknown>, name: string, remedy?: string): Promise<AppModule> {
  let loaded: unknown;
  try {
    loaded = await load();
  } catch (cause) {
    warnOfUnreadFiles();
    const message = `Cannot load the application "${name}": its module does not load`;
    throw remedy === undefined
      ? new ModuleLoadError(message, { cause })
      : new Error(`${message}; ${remedy}`, { cause });
  }
  // An entry point's `load` may pick the export itself.
  if (isOutboxOrFunction(loaded)) return { exported: loaded };
  let module: Exports = Object(loaded);
  // A CommonJS module's exports arrive as its default export, and Node detects only some of their names.
  if (module.outbox === undefined && isCommonJsExports(module.default)) module = module.default;
  // The default export may be something else, such as a web application.
  const exported = module.outbox ??
    (isOutboxOrFunction(module.default) ? module.default : module.outboxes ?? module.default);
  if (exported === undefined) {
    const names = Object.keys(module).join(", ") || "nothing";
    throw new Error(`Cannot use the application "${name}": expected it to export ${EXPECTED}; it exports ${names}`);
  }
  return { exported: await exported, exampleShopGuard: module.exampleShopGuard };
}

function isOutboxOrFunction(value: unknown): boolean {
  return typeof value === "function" || isAnyOutbox(value);
}

function isCommonJsExports(value: unknown): value is object {
  if (typeof value !== "object" || value === null) return false;
  // A record may have an outbox that is named "default".
  const isMember = (key: string, member: unknown) => inside in Object(member) && nameOf(member as Outbox) === key;
  return ["__esModule", "outbox", "outboxes", "default"]
    .some((key) => key in value && !isMember(key, Reflect.get(value, key)));
}

/** Calls an application's function, and returns its outbox. */
// deno-lint-ignore ban-types -- whatever function the module exports; what it returns is checked
export async function buildOutbox(make: Function, storage: Storage, name: string): Promise<Outbox> {
  let made: unknown;
  try {
    made = await make(storage);
  } catch (error) {
    warnOfUnreadFiles();
    throw new Error(`Cannot use the application "${name}": its function threw`, { cause: error });
  }
  return requireOutbox(made, name);
}

/** Whether an export is meant as an object of outboxes, even those of another copy of the library. */
export function isRecord(value: unknown): value is Readonly<Record<string, Outbox>> {
  return !Array.isArray(value) && !isAnyOutbox(value) && Object.values(Object(value)).some(isAnyOutbox);
}

/** Whether a value is an outbox of any copy of the library. */
export function isAnyOutbox(value: unknown): boolean {
  return "joining" in Object(value) && "storage" in Object(value);
}

/** The outbox's own name, if it has one. */
export function nameOf(outbox: Outbox): string | undefined {
  return coreOf(outbox, "open the application").name;
}

/** @throws {Error} saying what the value is instead */
export function requireOutbox(value: unknown, name: string): Outbox {
  if (typeof value === "object" && value !== null) {
    if (inside in value) return value as unknown as Outbox;
    if (Array.isArray(value)) listOutboxes(value as never, `use the application "${name}"`);
    if (isAnyOutbox(value)) {
      throw new Error(
        `Cannot use the application "${name}": its outbox was made by another copy of @owed/outbox than this relay; ` +
          `run the relay of the copy that it imports, and without tsx in a CommonJS project. ` +
          INSTALL_ADVICE,
      );
    }
  }
  const got = value === null ? "null" : typeof value;
  const several = got === "object" ? ". For several, export an object whose values are outboxes" : "";
  throw new Error(`Cannot use the application "${name}": expected it to export ${EXPECTED}; got ${got}${several}`);
}

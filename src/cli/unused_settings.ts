/**
 * Compares the database that the user named with the one that the application is on. They can differ because an
 * application may open its own database, and may have done so before `--env-file` was read.
 * @module
 */
import { coreOf, type Outbox } from "../core.ts";
import type { Storage } from "../storage/contract/storage.ts";
import { readVariable, unquoted } from "../util/environment.ts";
import { differ, type Place, placeOf } from "./database_place.ts";
import { type LoadedVariables, warnOfUnloadedUrl } from "./env_files.ts";
import { UsageError } from "./exit_codes.ts";
import { printNotice } from "./output.ts";
import { backendOf } from "../storage/contract/backend.ts";

const LOAD_LATER =
  'in the entry point, replace the import and the option app with load: () => import("./outbox.ts"), ' +
  "or give --env-file to the runtime, before the entry point's name";

/** The command reads these itself, so they are never too late. */
const READ_BY_COMMAND = /^(OWED_(LOG|HOST|PORT|\w+_TOKEN)|NO_COLOR)$/;

/**
 * Checks outboxes that opened their own database against what `--env-file` set too late.
 *
 * @param late what `--env-file` set after the program had imported its application
 * @throws {UsageError} if `--env-file` replaced the URL that they were built from
 */
export async function checkOwnDatabases(
  outboxes: readonly Outbox[],
  late: LoadedVariables,
  isOffline: boolean,
): Promise<void> {
  const named = placeOf(unquoted(readVariable("DATABASE_URL") ?? ""));
  const places = late.size === 0 ? [] : await Promise.all(outboxes.map((outbox) => locate(outbox, isOffline)));
  const isElsewhere = named !== undefined && places.every((place) => place !== undefined && differ(place, named));
  const isConfirmed = named !== undefined && places.some((place) => place !== undefined && !differ(place, named));
  const addresses = [...new Set(outboxes.map(({ storage }) => backendOf(storage).address))].join(", ");

  // An outbox that is not on the URL that the file has replaced may have a database of its own, which is no mistake.
  const replacedUrl = unquoted(late.get("DATABASE_URL") ?? "");
  const replaced = placeOf(replacedUrl);
  const mayUseReplaced = replacedUrl !== "" && !places.every((place) => place && replaced && differ(place, replaced));
  if (mayUseReplaced && (isElsewhere || !isConfirmed && !isOffline)) {
    throw new UsageError(
      `Cannot use DATABASE_URL from --env-file: it comes too late, because this program has already built its outbox ` +
        `on ${addresses}; ${LOAD_LATER}`,
    );
  }
  warnOfLateVariables([...late.keys()], addresses);
  warnOfUnloadedUrl();
}

/** Warns that the application may have missed these variables of `--env-file`. */
export function warnOfLateVariables(names: readonly string[], database: string): void {
  const missed = names.filter((name) => !READ_BY_COMMAND.test(name));
  if (missed.length === 0) return;
  printNotice(
    `owed: warning: --env-file comes too late for ${missed.join(", ")} in code that ran when the application was ` +
      `imported; this command works on ${database}; ${LOAD_LATER}`,
  );
}

async function locate(outbox: Outbox, isOffline: boolean): Promise<Place | undefined> {
  const { storage } = coreOf(outbox, "open the application");
  // A SQLite storage learns its path from its client. If that fails, the command's own work reports it.
  if (storage.capabilities.singleWriter && !isOffline) await storage.operations.databaseId().catch(() => {});
  return placeOf(storage.address);
}

/** Warns if `OWED_SCHEMA` or `OWED_PREFIX` asks for tables that none of these outboxes uses. */
export function warnOfUnusedNamespace(outboxes: readonly Outbox[]): void {
  const given = ["OWED_SCHEMA", "OWED_PREFIX"].filter(readVariable);
  if (given.length === 0 || outboxes.some(({ storage }) => namespaceOf(storage) !== undefined)) return;
  printNotice(
    `owed: warning: ignored ${given.join(" and ")}, so this command works on other tables; use OWED_SCHEMA on ` +
      `Postgres, OWED_PREFIX on MySQL and libSQL, or the storage's schema or prefix option if the application builds it`,
  );
}

/** The schema or prefix that the environment names, such as "schema shop", if the storage's tables are under it. */
export function namespaceOf(storage: Storage): string | undefined {
  const { migrations } = backendOf(storage);
  const [schema, prefix] = ["OWED_SCHEMA", "OWED_PREFIX"].map(readVariable);
  const creates = (table: string): boolean => migrations[0]!.sql.includes(`${table} (`);
  if (schema && creates(`"${schema.replaceAll('"', '""')}".events`)) return `schema ${schema}`;
  if (prefix && (creates(`"${prefix}events"`) || creates(`\`${prefix}events\``))) return `prefix ${prefix}`;
  return undefined;
}

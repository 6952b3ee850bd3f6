/** Compares the schema or prefix that the environment names with the one that an outbox uses. */
import type { Outbox } from "../core.ts";
import type { Storage } from "../storage/contract/storage.ts";
import { readVariable } from "../util/environment.ts";
import { printNotice } from "./output.ts";
import { backendOf } from "../storage/contract/backend.ts";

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

import { MigrationsDiffer } from "../../errors.ts";
import { logger } from "../../util/log.ts";
import type { Migration } from "../storage.ts";
import { expectedSchemaObjects } from "./schema_objects.ts";

const log = logger(["storage"]);

/** The objects of a database, named as by `expectedSchemaObjects`. */
export interface ExistingSchema {
  /** Completes "Cannot migrate ...". */
  readonly label: string;
  /** The storage option that moves the outbox's tables out of the application's way. */
  readonly option: "schema" | "prefix";
  readonly objects: ReadonlySet<string>;
}

/**
 * Whether a pending migration has already run and only lost its record, as after a schema-only dump or a test helper
 * that empties every table. A migration that creates no new object cannot be recognised, so it must be safe to repeat.
 * So must one that says `if not exists`, whose objects may have been created beforehand.
 *
 * @param required the objects that must exist, if the backend knows of more than the SQL names
 * @throws {MigrationsDiffer} if only some of its objects exist
 */
export function isAlreadyApplied(
  migration: Migration,
  existing: ExistingSchema,
  required: readonly string[] = expectedSchemaObjects([migration]),
): boolean {
  const { version, name } = migration;
  const found = expectedSchemaObjects([migration]).find((object) => existing.objects.has(object));
  if (found === undefined || migration.sql.includes("create index if not exists")) return false;
  const missing = required.filter((object) => !existing.objects.has(object));
  if (missing.length > 0) {
    const more = missing.length > 3 ? ` and ${missing.length - 3} more` : "";
    throw new MigrationsDiffer(
      `Cannot migrate ${existing.label}: migration ${version} "${name}" is not recorded, and the database has its ` +
        `${found} but lacks ${missing.slice(0, 3).join(", ")}${more}. After a partial restore, create what is ` +
        `missing from "relay migrate --print" and migrate again. If the ${found} is not the outbox's, ${
          moveAway(existing)
        }`,
    );
  }
  log.info("the objects of migration {version} {name} already exist; recording it as applied", { version, name });
  return true;
}

/** @throws {MigrationsDiffer} if the table of migration records belongs to another tool */
export function requireOwnRecords(table: string, existing: ExistingSchema): void {
  const column = ["version", "name", "checksum"].find((name) => !existing.objects.has(`column ${table}.${name}`));
  if (column === undefined || !existing.objects.has(`table ${table}`)) return;
  throw new MigrationsDiffer(
    `Cannot migrate ${existing.label}: the table ${table} has no column ${column}, so it is not the outbox's; ` +
      moveAway(existing),
  );
}

function moveAway({ option }: ExistingSchema): string {
  return `give the storage another "${option}" option`;
}

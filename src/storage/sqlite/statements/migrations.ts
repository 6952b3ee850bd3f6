import { perMigrationTable } from "../../sql/migrations.ts";
import { integer, text } from "../../sql/columns.ts";
import type { Names } from "../identifiers.ts";
import { CLOCK } from "./fragments/time.ts";
import * as parameter from "./parameter.ts";
import { statement } from "./statement.ts";

/** Builds the statements for the tables that record which migrations have run. */
export function migrationStatements(names: Names) {
  return {
    /** Returns a row if a table with this unquoted name exists. */
    hasTable: statement({
      parameters: { name: parameter.text },
      sql: ({ name }) => `select 1 from sqlite_master where type = 'table' and name = ${name}`,
    }),

    /** Lists the migrations that a table records. */
    appliedMigrations: perMigrationTable((table) =>
      statement({
        sql: (_, columns) => `select ${columns} from ${names(table)} order by version`,
        columns: { version: integer("version"), name: text("name"), checksum: text("checksum") },
      })
    ),

    /** Records a migration, in the transaction that applied it. */
    recordMigration: perMigrationTable((table) =>
      statement({
        parameters: { version: parameter.integer, name: parameter.text, checksum: parameter.text },
        sql: ({ version, name, checksum }) => `
          insert into ${names(table)} (version, name, checksum, applied_at)
          values (${version}, ${name}, ${checksum}, ${CLOCK})`,
      })
    ),
  };
}

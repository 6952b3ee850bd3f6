/**
 * Plans for lookups by id in the application's sessions, whose planner settings we must not change.
 *
 * Planning such a lookup costs more than running it, but a plan that was made for a small table scans all of it. Our
 * tables shrink only when they are rewritten into a new file, as by VACUUM FULL or a restore. So plans are cached once
 * the current file is large, under statement texts that name the file.
 */
import { type Column, integer, nullable } from "../sql/columns.ts";
import type { NoColumns } from "../sql/statement.ts";
import { literal } from "./identifiers.ts";
import { type PostgresDefinition, type PostgresStatement, statement } from "./statements/statement.ts";

/** The file node of a table that is known to be large, and otherwise null. */
export type LargeFile = number | null;

/** Keeps the statements that suit the current file of one table. */
export class TablePlans<Statements> {
  readonly #build: (file: LargeFile) => Partial<Statements>;
  #statements: Statements;
  #file: LargeFile = null;

  /** @param build returns the statements that depend on the file */
  constructor(statements: Statements, build: (file: LargeFile) => Partial<Statements>) {
    this.#statements = statements;
    this.#build = build;
  }

  get statements(): Statements {
    return this.#statements;
  }

  /** Takes the result of a statement that selects `largeFileColumn`. */
  observe({ largeTableFile }: { readonly largeTableFile: LargeFile }): void {
    if (largeTableFile === this.#file) return;
    this.#file = largeTableFile;
    this.#statements = { ...this.#statements, ...this.#build(largeTableFile) };
  }
}

/** Declares a statement that is planned for each execution while its table is small. */
export function cachedIfLarge<Arguments, Row = NoColumns>(
  file: LargeFile,
  definition: PostgresDefinition<Arguments, Row>,
): PostgresStatement<NoInfer<Arguments>, NoInfer<Row>> {
  if (file === null) return statement({ ...definition, plan: "each execution" });
  return statement({ ...definition, sql: (...args) => `${definition.sql(...args)} /* file ${file} */` });
}

/** Selects the table's file node, if the table has at least `minPages`. */
export function largeFileColumn(table: string, minPages: number, known: LargeFile): Column<LargeFile> {
  const file = `pg_relation_filenode(${literal(table)})`;
  // Measuring the file takes system calls; recognising it does not.
  const isLarge = known === null ? `pg_relation_size(${literal(table)}) >= ${minPages * 8192}` : `${file} = ${known}`;
  return nullable(integer(`case when ${isLarge} then ${file} end`));
}

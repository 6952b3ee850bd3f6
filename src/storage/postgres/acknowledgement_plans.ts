import type { Row } from "./drivers/client.ts";
import { settleStatements } from "./statements/settle.ts";
import { type Schema, schemaOf } from "./statements/fragments.ts";
import type { Statements } from "./statements/statements.ts";

/**
 * Chooses the statements of receivers' transactions, whose planner settings belong to the application.
 *
 * Planning each execution triples an acknowledgement's cost, but a cached plan is safe only if `deliveries` was large
 * when it was made. That table shrinks only when it is rewritten into a new file, as by VACUUM FULL or a restore. So
 * plans are cached once the current file is large, under statement texts that name the file.
 */
export class AcknowledgementPlans {
  readonly #schema: Schema;
  #statements: Statements;
  #largeFile: number | null = null;

  constructor(schema: string, statements: Statements) {
    this.#schema = schemaOf(schema);
    this.#statements = statements;
  }

  get statements(): Statements {
    return this.#statements;
  }

  /** Takes the result of a statement that opened an acknowledgement. Its last column is the file, if large. */
  observe(row: Row): void {
    const file = row.at(-1) === null ? null : Number(row.at(-1));
    if (file === this.#largeFile) return;
    this.#largeFile = file;
    this.#statements = { ...this.#statements, ...settleStatements(this.#schema, file) };
  }
}

import { quoted } from "../identifiers.ts";
import { acknowledgeStatements, type LockResult } from "../statements/acknowledge.ts";
import type { Statements } from "../statements/statements.ts";

/**
 * Chooses the statements of receivers' transactions, whose planner settings belong to the application.
 *
 * Planning each execution triples an acknowledgement's cost, but a cached plan is safe only if `deliveries` was large
 * when it was made. That table shrinks only when it is rewritten into a new file, as by VACUUM FULL or a restore. So
 * plans are cached once the current file is large, under statement texts that name the file.
 */
export class AcknowledgementPlans {
  readonly #schema: string;
  #statements: Statements;
  #largeTableFile: number | null = null;

  constructor(schema: string, statements: Statements) {
    this.#schema = schema;
    this.#statements = statements;
  }

  get statements(): Statements {
    return this.#statements;
  }

  /** Takes what the first statement of an acknowledgement saw of the table's file. */
  observe({ largeTableFile }: LockResult): void {
    if (largeTableFile === this.#largeTableFile) return;
    this.#largeTableFile = largeTableFile;
    this.#statements = { ...this.#statements, ...acknowledgeStatements(quoted(this.#schema), largeTableFile) };
  }
}

import { MigrationsDiffer } from "../../../errors.ts";
import { logger } from "../../../util/log.ts";
import { MIGRATION_DEADLINE_MS, withDeadline } from "../../shared/deadline.ts";
import {
  type AppliedMigration,
  type ExistingSchema,
  isAlreadyApplied,
  LOCK_ATTEMPT_MS,
  LOCK_TIMEOUT_MS,
  lockTimedOut,
  type MigrationTable,
  privilegeMissing,
  readPending,
  requireOwnRecords,
  retryWhileLocked,
  tableOfMigration,
} from "../../shared/migrations.ts";
import type { Migration } from "../../storage.ts";
import { type Connections, sessionOf } from "../connection/connections.ts";
import type { Joined, Parameter, Session, Statement } from "../drivers/client.ts";
import { codeOf, isMissingSchema } from "../drivers/errors.ts";
import { commented, lockOf, quoted } from "../identifiers.ts";
import { expectedOf } from "../inspect.ts";
import { buildIndexesConcurrently, concurrentIndexesOf } from "./concurrent_indexes.ts";
import { BASELINE, migrationsOf, type Step } from "./migrations.ts";
import { idleLimit } from "../statements/fragments.ts";
import type { Statements } from "../statements/statements.ts";

/** Margin beyond the server's timeout after which the connection counts as unresponsive. */
const RESPONSE_MARGIN_MS = 10_000;

/** How long a migration's table locks, which block every `fire`, may outlive a client that has vanished. */
const MIGRATION_IDLE_LIMIT_MS = 60_000;

/** SQLSTATEs `lock_not_available` and `deadlock_detected`. Altering several tables can deadlock with a prune. */
const LOCKED: readonly unknown[] = ["55P03", "40P01"];

const log = logger(["storage", "postgres"]);

/** Lists and applies a schema's pending migrations. */
export class Migrator {
  readonly steps: readonly Step[];
  readonly #label: string;

  constructor(
    readonly schema: string,
    private readonly statements: Statements,
    private readonly lockTimeoutMs = LOCK_TIMEOUT_MS,
    steps?: readonly Step[],
  ) {
    this.steps = steps ?? migrationsOf(schema);
    this.#label = `schema "${schema}"`;
  }

  /** Returns the migrations that have not been applied. */
  async pending(on: Session): Promise<Step[]> {
    const read = (table: MigrationTable) => readApplied(on, this.statements.appliedMigrations[table]);
    return await readPending(this.steps, this.#label, read, ({ checksum }) => checksum);
  }

  /** Applies pending migrations atomically, under an advisory lock. */
  async apply(connections: Connections<unknown>): Promise<Migration[]> {
    await this.#buildIndexes(connections);
    const attempt = (isFirst: boolean) =>
      connections.transaction((tx) => this.#applyIn(tx, isFirst), { statementMs: MIGRATION_DEADLINE_MS });
    try {
      return await retryWhileLocked(this.lockTimeoutMs, isLocked, attempt);
    } catch (error) {
      throw this.#translateError(error);
    }
  }

  /** SQL that applies and records the migrations after version `after`. Our names and checksums need no escaping. */
  script(after: number): string {
    const steps = this.steps.filter(({ version }) => version > after).map((step) =>
      `-- Migration ${step.version} ${step.name}\n${after > 0 ? this.#indexAdvice(step) : ""}${step.sql.trim()}\n` +
      `insert into ${quoted(this.schema)}.${tableOfMigration(step.version, BASELINE)} (version, name, checksum) ` +
      `values (${step.version}, '${step.name}', '${step.checksum}');\n`
    );
    const schema = after > 0 ? "" : `create schema if not exists ${quoted(this.schema)};\n`;
    return `begin;\n${schema}${this.statements.createMigrations.text.trim()};\n\n${steps.join("\n")}\ncommit;\n`;
  }

  /** A script is one transaction, in which no index can be built concurrently. */
  #indexAdvice(step: Step): string {
    const lines = concurrentIndexesOf(this.schema, step).map(({ sql }) => `--   ${commented(sql)}\n`);
    if (lines.length === 0) return "";
    return "-- This blocks every fire while it runs. If the table is large, run each of these before this script, outside a\n" +
      `-- transaction. If one fails, drop its index and repeat it.\n${lines.join("")}`;
  }

  async #buildIndexes(connections: Connections<unknown>): Promise<void> {
    const pending = await this.pending(sessionOf(connections, "migrate")).catch((error): Step[] => {
      // Class 42: the transaction explains missing privileges and another tool's tables better.
      if (error instanceof MigrationsDiffer || String(codeOf(error)).startsWith("42")) return [];
      throw error;
    });
    // Without the first migration, a table of that name may not be ours.
    if (pending[0]?.version === 1) return;
    const run = (text: string, parameters: readonly Parameter[]) =>
      connections.onWorkPool("migrate", named("migrate", text), parameters, MIGRATION_DEADLINE_MS);
    try {
      for (const step of pending) await buildIndexesConcurrently(run, this.schema, step);
    } catch (error) {
      throw this.#translateError(new FailedStep("create index concurrently", error));
    }
  }

  async #applyIn(tx: Joined<unknown>, isFirst: boolean): Promise<Migration[]> {
    await execute(tx, `set local lock_timeout = ${Math.min(LOCK_ATTEMPT_MS, this.lockTimeoutMs)}`);
    await execute(tx, `set local client_min_messages = 'warning'`);
    await execute(tx, `select ${idleLimit(MIGRATION_IDLE_LIMIT_MS)}`);
    await this.#lock(tx, isFirst);
    const known = await tx.run(
      named("schema", "select 1 from pg_namespace where nspname = $1::text"),
      [this.schema],
      false,
    );
    if (known.length === 0) await execute(tx, `create schema ${quoted(this.schema)}`);
    const existing = await this.#existing(tx);
    requireOwnRecords("migrations", existing);
    await execute(tx, this.statements.createMigrations);
    const missing = await this.pending(tx);
    for (const step of missing) {
      if (!isAlreadyApplied(step, existing, expectedOf([step]))) await this.#step(tx, step);
      const record = this.statements.recordMigration[tableOfMigration(step.version, BASELINE)];
      await tx.run(record, [step.version, step.name, step.checksum], false);
    }
    return missing.map(({ version, name, sql }) => ({ version, name, sql }));
  }

  async #existing(on: Session): Promise<ExistingSchema> {
    const rows = await on.run(this.statements.drawn, [this.schema], false);
    return { label: this.#label, option: "schema", objects: new Set(rows.map(([name]) => String(name))) };
  }

  /** Takes the advisory lock. Logs before waiting, so that a hung holder does not block it silently. */
  async #lock(tx: Joined<unknown>, isFirst: boolean): Promise<void> {
    const key = [lockOf(this.schema)];
    const [row] = await tx.run(
      named("try_lock", "select pg_try_advisory_xact_lock($1::text::bigint)::text"),
      key,
      false,
    );
    if (row?.[0] === "true") return;
    log[isFirst ? "warn" : "debug"](
      'waiting for another session that migrates schema "{schema}", for {patience} s at most',
      {
        schema: this.schema,
        patience: this.lockTimeoutMs / 1000,
      },
    );
    const lock = tx.run(named("lock", "select pg_advisory_xact_lock($1::text::bigint)::text"), key, false);
    await withDeadline(lock, this.lockTimeoutMs + RESPONSE_MARGIN_MS);
  }

  async #step(tx: Joined<unknown>, { version, name, sql }: Step): Promise<void> {
    try {
      await execute(tx, sql);
    } catch (error) {
      throw new FailedStep(`migration ${version} "${name}"`, error);
    }
  }

  #translateError(thrown: unknown): unknown {
    const cause = innermost(thrown);
    if (isLocked(cause)) return lockTimedOut(this.#label, this.lockTimeoutMs, { cause });
    const where = thrown instanceof FailedStep ? thrown.where : "";
    return codeOf(cause) === "42501" ? privilegeMissing(this.#label, "role", `run ${where}`, cause) : cause;
  }
}

async function readApplied(on: Session, statement: Statement): Promise<AppliedMigration[]> {
  try {
    const rows = await on.run(statement, [], false);
    return rows.map((row) => ({ version: Number(row[0]), name: String(row[1]), checksum: String(row[2]) }));
  } catch (error) {
    if (isMissingSchema(error)) return [];
    throw error;
  }
}

function named(name: string, text: string): Statement {
  return { name: `owed_${name}`, text };
}

async function execute(on: Session, text: Statement | string): Promise<void> {
  const statement = typeof text === "string" ? named("migrate", text) : text;
  try {
    await on.run(statement, [], false);
  } catch (error) {
    throw new FailedStep(statement.text.trim().split(/ ?\(?\n/)[0]!, error);
  }
}

/** Where a migration failed. */
class FailedStep extends Error {
  constructor(readonly where: string, override readonly cause: unknown) {
    super(where);
  }
}

function isLocked(error: unknown): boolean {
  return LOCKED.includes(codeOf(innermost(error)));
}

function innermost(error: unknown): unknown {
  return error instanceof FailedStep ? innermost(error.cause) : error;
}

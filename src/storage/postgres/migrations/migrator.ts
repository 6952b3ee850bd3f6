import { MigrationsDiffer } from "../../../errors.ts";
import { realSleep } from "../../../util/clock.ts";
import { logger } from "../../../util/log.ts";
import { MIGRATION_DEADLINE_MS, withDeadline } from "../../shared/deadline.ts";
import {
  type ExistingSchema,
  isAlreadyApplied,
  MIGRATION_TABLES,
  requireOwnRecords,
  tableOfMigration,
  withoutNewerAdditive,
} from "../../shared/migrations.ts";
import type { Migration } from "../../storage.ts";
import { type Connections, sessionOf } from "../connection/connections.ts";
import type { Joined, Parameter, Session, Statement } from "../drivers/client.ts";
import { codeOf, isMissingSchema } from "../drivers/errors.ts";
import { lockOf, quoted } from "../identifiers.ts";
import { expectedOf } from "../inspect.ts";
import { buildIndexesConcurrently, concurrentIndexesOf } from "./concurrent_indexes.ts";
import { type Applied, migrationsOf, missingFrom, type Step } from "./migrations.ts";
import type { Statements } from "../statements/statements.ts";

/** How long a migration waits for another one, or for a lock that it needs. */
const LOCK_TIMEOUT_MS = 60_000;

/**
 * Timeout of each lock attempt. A queued table lock blocks all later requests, so one long transaction would stop every
 * fire. Fires proceed between attempts.
 */
const LOCK_ATTEMPT_MS = 1_000;

/** Margin beyond the server's timeout after which the connection counts as unresponsive. */
const RESPONSE_MARGIN_MS = 10_000;

/** SQLSTATEs `lock_not_available` and `deadlock_detected`. Altering several tables can deadlock with a prune. */
const LOCKED: readonly unknown[] = ["55P03", "40P01"];

const log = logger(["storage", "postgres"]);

/** Lists and applies a schema's pending migrations. */
export class Migrator {
  readonly steps: readonly Step[];

  constructor(
    readonly schema: string,
    private readonly statements: Statements,
    private readonly lockTimeoutMs = LOCK_TIMEOUT_MS,
    steps?: readonly Step[],
  ) {
    this.steps = steps ?? migrationsOf(schema);
  }

  /** Returns the migrations that have not been applied. */
  async pending(on: Session): Promise<Step[]> {
    return missingFrom(await this.#applied(on), this.steps, this.schema);
  }

  /** Applies pending migrations atomically, under an advisory lock. */
  async apply(connections: Connections<unknown>): Promise<Migration[]> {
    await this.#buildIndexes(connections);
    const until = performance.now() + this.lockTimeoutMs;
    for (let isFirst = true;; isFirst = false) {
      try {
        return await connections.transaction((tx) => this.#applyIn(tx, isFirst), {
          statementMs: MIGRATION_DEADLINE_MS,
        });
      } catch (error) {
        const isLocked = LOCKED.includes(codeOf(innermost(error)));
        if (!isLocked || performance.now() >= until) throw translateError(error, this.schema, this.lockTimeoutMs);
      }
      await realSleep(LOCK_ATTEMPT_MS * (0.5 + Math.random()));
    }
  }

  /** SQL that applies and records the migrations after version `after`. Our names and checksums need no escaping. */
  script(after: number): string {
    const steps = this.steps.filter(({ version }) => version > after).map((step) =>
      `-- Migration ${step.version} ${step.name}\n${after > 0 ? this.#indexAdvice(step) : ""}${step.sql.trim()}\n` +
      `insert into ${quoted(this.schema)}.${tableOfMigration(step.version)} (version, name, checksum) ` +
      `values (${step.version}, '${step.name}', '${step.checksum}');\n`
    );
    const schema = after > 0 ? "" : `create schema if not exists ${quoted(this.schema)};\n`;
    return `begin;\n${schema}${this.statements.createMigrations.text.trim()};\n\n${steps.join("\n")}\ncommit;\n`;
  }

  /** A script is one transaction, in which no index can be built concurrently. */
  #indexAdvice(step: Step): string {
    const lines = concurrentIndexesOf(this.schema, step).map(({ sql }) => `--   ${sql.replaceAll(/\s*\n\s*/g, " ")}\n`);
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
      connections.cold("migrate", named("migrate", text), parameters, MIGRATION_DEADLINE_MS);
    try {
      for (const step of pending) await buildIndexesConcurrently(run, this.schema, step);
    } catch (error) {
      throw translateError(new FailedStep("create index concurrently", error), this.schema, this.lockTimeoutMs);
    }
  }

  async #applyIn(tx: Joined<unknown>, isFirst: boolean): Promise<Migration[]> {
    await execute(tx, `set local lock_timeout = ${Math.min(LOCK_ATTEMPT_MS, this.lockTimeoutMs)}`);
    await execute(tx, `set local client_min_messages = 'warning'`);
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
      const record = this.statements.recordMigration[tableOfMigration(step.version)];
      await tx.run(record, [step.version, step.name, step.checksum], false);
    }
    return missing.map(({ version, name, sql }) => ({ version, name, sql }));
  }

  async #existing(on: Session): Promise<ExistingSchema> {
    const rows = await on.run(this.statements.drawn, [this.schema], false);
    return { label: `schema "${this.schema}"`, option: "schema", objects: new Set(rows.map(([name]) => String(name))) };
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

  async #applied(on: Session): Promise<Applied[]> {
    const applied: Applied[] = [];
    for (const table of MIGRATION_TABLES) {
      const rows = await readApplied(on, this.statements.appliedMigrations[table]);
      applied.push(...withoutNewerAdditive(table, rows, this.steps.length));
    }
    return applied;
  }
}

async function readApplied(on: Session, statement: Statement): Promise<Applied[]> {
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

function translateError(thrown: unknown, schema: string, lockTimeoutMs: number): unknown {
  const [where, error] = thrown instanceof FailedStep ? [thrown.where, innermost(thrown)] : ["", thrown];
  const code = codeOf(error);
  if (LOCKED.includes(code)) {
    return new Error(
      `Cannot migrate schema "${schema}": another session has held a lock for ${lockTimeoutMs / 1000} s; ` +
        `let it finish, or end it, and run "relay migrate" again`,
      { cause: error },
    );
  }
  if (code === "42501") {
    return new Error(
      `Cannot migrate schema "${schema}": this role may not run ${where}; ` +
        `run "relay migrate" as a role that may, or give the output of "relay migrate --print" to an administrator`,
      { cause: error },
    );
  }
  return error;
}

function innermost(error: unknown): unknown {
  return error instanceof FailedStep ? innermost(error.cause) : error;
}

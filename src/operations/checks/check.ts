import { type Core, coreOf, needsOf, type Outbox } from "../../core.ts";
import { rejectUnknownOptions } from "../../util/validation.ts";
import { DatabaseUnreachable, MigrationsDiffer } from "../../errors.ts";
import { type Instant, type InstantLike, instantOf } from "../../util/instant.ts";
import type { DatabaseFault, MissingPrivilege } from "../../storage/contract/access.ts";
import { type Finding, LEVELS } from "./finding.ts";
import { databaseFindings, XA_NOTE } from "./database.ts";
import { receiverFindings } from "./receivers.ts";
import { sharedReceiverFindings } from "./shared_receivers.ts";
import { keptEventFindings } from "./kept_events.ts";
import { backlogFindings } from "./backlog.ts";
import { withOutboxName } from "../../util/outbox_name.ts";
import { owedCommand } from "../../util/command_line.ts";
import { LOST_GUARD_HINT, lostGuards } from "../../util/lost_guards.ts";
import { isInboxLocked, lastingLocks, namingLocks, withLockFinding } from "./locks.ts";
import { messageFindings } from "./messages.ts";
import { HIDDEN_COMMITS_NOTE, HIDDEN_GROUP_NOTE, standbyFindings } from "./standby.ts";
import { missedEventFindings } from "../missed/report.ts";
import { unroutedFindings } from "./unrouted.ts";
import { type Backend, backendOf } from "../../storage/contract/backend.ts";
import { checkQueries } from "./queries.ts";
import { applicationQueries } from "../../storage/sql/queries/applications.ts";

/** Options of {@linkcode checkOutbox}. */
export interface CheckOutboxOptions {
  /** The reference time. Setting it disables the clock skew check. Default: the database's clock. */
  readonly now?: InstantLike;
  /** Aborts between queries; the call rejects with the signal's reason. */
  readonly signal?: AbortSignal;
}

/** How long to wait for our own test notification. */
const LISTEN_TIMEOUT_MS = 3_000;

/** The findings that a healthy outbox can have. */
const NOTES: readonly Finding[] = [XA_NOTE, HIDDEN_COMMITS_NOTE, HIDDEN_GROUP_NOTE];

/**
 * Diagnoses the declarations, database and running processes: waiting or dead deliveries and messages, locked tables,
 * missing privileges, migrations and indexes, row-level security, lagging sequences, blocked vacuuming, broken LISTEN,
 * a missing synchronous standby, clock skew, drivers that a guard cannot work with, and processes with different
 * receivers. It stores nothing and runs no application code. `docs/reference/checks.md` explains each finding.
 *
 * Invalid declarations are already rejected by `event`, `receiver` and `createOutbox`.
 *
 * @returns the findings, errors first; empty if there are no problems
 * @throws {DatabaseUnreachable} if the database is unreachable; other database errors pass through
 * @throws the reason of the signal when it aborts first
 *
 * @example After a deployment
 * ```ts
 * import { checkOutbox, type Outbox } from "@owed/outbox";
 *
 * export async function isHealthy(outbox: Outbox): Promise<boolean> {
 *   const findings = await checkOutbox(outbox, { signal: AbortSignal.timeout(30_000) });
 *   for (const { id, what, hint } of findings) console.warn(`${id}: ${what}. ${hint}`);
 *   return findings.every(({ level }) => level === "info");
 * }
 * ```
 */
export async function checkOutbox(outbox: Outbox, options: CheckOutboxOptions = {}): Promise<Finding[]> {
  return (await findingsAndNotes(outbox, options)).filter((finding) => !NOTES.includes(finding));
}

/**
 * Like `checkOutbox`, but for a person to read. It adds notes, although all may be well, and has a single finding for a
 * database without any migration.
 */
export async function checkWithNotes(outbox: Outbox, options: CheckOutboxOptions = {}): Promise<Finding[]> {
  const findings = await findingsAndNotes(outbox, options);
  const missing = findings.filter(({ id }) => id === "M001");
  if (missing.length < backendOf(outbox.storage).migrations.length) return findings;
  const what = `the database has not been migrated: all ${missing.length} migrations are missing`;
  return findings.flatMap((one) => one === missing[0] ? [{ ...one, what }] : missing.includes(one) ? [] : [one]);
}

async function findingsAndNotes(outbox: Outbox, options: CheckOutboxOptions): Promise<Finding[]> {
  const core = coreOf(outbox, "check the outbox");
  rejectUnknownOptions(options, ["now", "signal"], "check the outbox");
  const { signal } = options;
  const now = options.now === undefined ? core.clock.now() : instantOf(options.now, "the option now");
  signal?.throwIfAborted();
  return await withOutboxName(core.name, async () => {
    const locks = await lastingLocks(core.storage, signal);
    signal?.throwIfAborted();
    const standby = await standbyFindings(core.storage, signal);
    // Waiting commits keep their locks. The other checks could wait for those, and would advise ending the sessions.
    if (standby.some(({ level }) => level === "error")) return standby;
    const wasLocked = locks.length > 0;
    const findings = await namingLocks(core.storage, locks, () => allFindings(core, { now, signal, wasLocked }));
    const remaining = wasLocked ? await core.storage.queries(checkQueries).tableLocks() : [];
    return sorted([...await withLockFinding(core, remaining, findings, now), ...standby]);
  });
}

/** The circumstances of one check. */
interface CheckRun {
  readonly now: Instant | undefined;
  readonly signal: AbortSignal | undefined;
  /** Whether any table was locked when it began. */
  readonly wasLocked: boolean;
}

async function allFindings(core: Core, run: CheckRun): Promise<Finding[]> {
  const { storage } = core;
  const { signal } = run;
  const needs = needsOf(core);
  const rights = await storage.missingPrivileges(needs);
  signal?.throwIfAborted();
  if (rights.some(({ hides }) => hides)) return rights.map(privilegeFinding);
  const policies = faultFindings("P002", await storage.rowSecurity(needs));
  const migrations = await missingMigrations(storage);
  // Row-level security can hide the migration records too.
  if (migrations.length > 0) return [...policies, ...migrations];
  signal?.throwIfAborted();
  const access = [...rights.map(privilegeFinding), ...policies];
  try {
    return [...access, ...await stateFindings(core, run)];
  } catch (error) {
    // A policy can raise an error in every query of its table.
    const isRestricted = policies.some(({ level }) => level !== "info");
    if (!isRestricted || error instanceof DatabaseUnreachable || signal?.aborted) throw error;
    return access;
  }
}

/** The checks that read the outbox's tables. */
async function stateFindings(core: Core, { now, signal, wasLocked }: CheckRun): Promise<Finding[]> {
  const { storage, settings } = core;
  const startedAt = Date.now();
  const inspection = await storage.queries(checkQueries).inspect(now);
  const finishedAt = Date.now();
  signal?.throwIfAborted();
  const receivesNotifications = settings.wake === "notify"
    ? await storage.queries(checkQueries).receivesNotifications(LISTEN_TIMEOUT_MS)
    : null;
  signal?.throwIfAborted();
  const declarations = await storage.queries(applicationQueries).declarations();
  return [
    ...faultFindings("S004", await storage.laggingSequences(needsOf(core))),
    ...databaseFindings(inspection, { receivesNotifications, ...now === undefined ? { startedAt, finishedAt } : {} }),
    ...receiverFindings(inspection, declarations, core),
    ...await unroutedFindings(storage, inspection, declarations, core.identity.app),
    ...sharedReceiverFindings(declarations, core, inspection),
    ...await backlogFindings(core, now),
    // These can wait for the next check, so a lock on their tables must not hold up this one.
    ...wasLocked && await isInboxLocked(storage) ? [] : await messageFindings(core, inspection.now),
    ...wasLocked ? [] : await keptEventFindings(declarations, core, inspection),
    ...wasLocked ? [] : await missedEventFindings(core, declarations, inspection.now, signal),
    // Read after the queries, because some drivers are checked on their first connection.
    ...lostGuards().map(({ level, what }): Finding => ({ id: "G001", level, what, hint: LOST_GUARD_HINT })),
  ];
}

function sorted(findings: Finding[]): Finding[] {
  return findings.sort((a, b) =>
    LEVELS.indexOf(a.level) - LEVELS.indexOf(b.level) || (a.id < b.id ? -1 : a.id > b.id ? 1 : 0)
  );
}

function privilegeFinding({ what, remedy }: MissingPrivilege): Finding {
  return { id: "P001", level: "error", what: `this process may not ${what}, which a relay needs`, hint: remedy };
}

function faultFindings(id: string, faults: readonly DatabaseFault[]): Finding[] {
  return faults.map(({ level, what, repair }) => ({
    id,
    level: level === "fatal" ? "error" : level,
    what,
    hint: `Run: ${repair};`,
  }));
}

async function missingMigrations(storage: Backend): Promise<Finding[]> {
  try {
    const missing = await storage.pendingMigrations();
    return missing.map(({ version, name }) => ({
      id: "M001",
      level: "error",
      what: `migration ${version} "${name}" is missing`,
      hint: `Run \`${owedCommand("migrate")}\`; no other checks were run`,
    }));
  } catch (error) {
    if (error instanceof DatabaseUnreachable || !(error instanceof MigrationsDiffer)) throw error;
    return [{ id: "M002", level: "error", what: error.message, hint: "No other checks were run" }];
  }
}

/** SQL about transactions and sessions: their identity, role, timeouts and advisory locks. */
import { type ColumnsOf, nullable, text } from "../../../sql/columns.ts";
import { optional } from "../../../sql/statement.ts";
import type { Statement } from "../../drivers/client.ts";
import { literal } from "../../identifiers.ts";
import * as parameter from "../parameter.ts";

/** The mark of a transaction that the application opened and we joined. Null in a transaction that we opened. */
export const MARK: parameter.Type<string | null> = optional(parameter.text);

/**
 * Whether this statement runs in the transaction that `markJoined` gave this mark. Always true for a null mark.
 *
 * If the application does not await `fire()`, our statement can arrive after its transaction has ended, and would store
 * an event for a change that was rolled back. It must then do nothing. It must not raise either, because that would
 * abort whichever transaction uses the connection next.
 */
export function isInMarkedTransaction(mark: string): string {
  // A mark is the process's UUID (36 characters) and a counter. A transaction that is joined several times keeps its
  // first mark, which is lower than the later ones. A later transaction has a higher mark, or none.
  const stored = `current_setting('owed.joined', true) collate "C"`;
  return `coalesce(${stored} between left(${mark}, 36) and ${mark}, ${mark} is null)`;
}

const SET_MARK = "set_config('owed.joined'";

/** An expression that gives this transaction the mark. */
export function setMark(mark: string): string {
  return `${SET_MARK}, ${mark}, true)`;
}

/** Whether a statement's text has `setMark`, and so is sent in a joined transaction. */
export function setsMark(text: string): boolean {
  return text.includes(SET_MARK);
}

/**
 * Makes the marked transaction fail at its COMMIT, when the server runs the query of a held cursor. Rolling back to a
 * savepoint drops the cursor. Outside that transaction none is declared, since it would outlive its commit.
 */
export function failAtCommit(mark: string): Statement {
  const block = `
    begin
      if ${isInMarkedTransaction(`${literal(mark)}::text`)} then
        execute format(
          'declare %I no scroll cursor with hold for select message::int from unnest(array[%L]) message',
          'owed ' || gen_random_uuid(),
          'this transaction was refused and cannot commit'
        );
      end if;
    end`;
  // Not dollar-quoted, because Sequelize rewrites dollar signs.
  return { name: "owed_fail_at_commit", text: `do ${literal(block)}` };
}

/**
 * Switches to the transaction's initial role. The handler may have set a role, for row-level security, that cannot
 * access our tables. Has no parameters, which saves a round trip when unprepared.
 */
export function switchRole(role: string): Statement {
  const saveRole = "set_config('owed.role', current_setting('role'), true)";
  return { name: "owed_take_role", text: `select ${saveRole}, set_config('role', ${literal(role)}, true)` };
}

/** Restores the handler's role, so that deferred triggers do not run with extra privileges at COMMIT. */
export const RESTORE_ROLE: Statement = {
  name: "owed_give_role_back",
  text: "select set_config('role', current_setting('owed.role'), true)",
};

/** The timeouts of a transaction, as Postgres prints them, such as `30s`. */
export interface Timeouts {
  readonly idleTimeout: string;
  /** Null before Postgres 17. */
  readonly transactionTimeout: string | null;
  readonly statementTimeout: string;
}

/** Milliseconds for `setTimeouts`. 0 turns the timeouts off. */
export const TIMEOUT_MS: parameter.Type<number> = {
  sql: parameter.text.sql,
  encode: (ms) => String(Math.ceil(ms)),
};

/** Result columns that limit this transaction's idle time and statements, and report the timeouts that then apply. */
export function setTimeouts(timeoutMs: string): ColumnsOf<Timeouts> {
  return {
    idleTimeout: text(lowerTimeout("idle_in_transaction_session_timeout", timeoutMs)),
    transactionTimeout: nullable(text("current_setting('transaction_timeout', true)")),
    statementTimeout: text(lowerTimeout("statement_timeout", timeoutMs)),
  };
}

/** Limits this transaction's idle time, after which the server ends the session and frees its locks. */
export function idleLimit(ms: number): string {
  return lowerTimeout("idle_in_transaction_session_timeout", `'${ms}'`);
}

/** Limits each later statement of this transaction. */
export function statementLimit(ms: number): string {
  return lowerTimeout("statement_timeout", `'${ms}'`);
}

/** Sets a timeout for this transaction, unless a shorter one is set (0 means none). `ms` is a text expression. */
function lowerTimeout(setting: string, ms: string): string {
  const current = `current_setting('${setting}')`;
  const isShorter = `${current}::interval > interval '0'
    and ${current}::interval < ${ms}::float8 * interval '1 millisecond'`;
  return `set_config('${setting}', case when ${isShorter} then ${current} else ${ms} end, true)`;
}

/**
 * Whether the server is set to hold each commit back until a standby has confirmed it. Without WAL senders it ignores
 * the names. Never keep the answer: a cluster manager such as Patroni changes it after each failover.
 */
export const HAS_SYNCHRONOUS_STANDBY =
  "(current_setting('synchronous_standby_names') <> '' and current_setting('max_wal_senders') <> '0')";

/** Whether this session's commits wait for that standby. */
export const COMMITS_NEED_STANDBY = `${HAS_SYNCHRONOUS_STANDBY}
  and current_setting('synchronous_commit') not in ('off', 'local')
  and not pg_is_in_recovery()`;

/**
 * Identifies the database and its server. It uses the server's start time, because a copy of the server shares every
 * stored identifier. Null on a standby.
 */
export const DATABASE_ID = `
  case when not pg_is_in_recovery() then
    current_database()::text || ' ' || extract(epoch from pg_postmaster_start_time())::text
  end`;

/** The `DATABASE_ID` if this session's commits need a standby, and null otherwise. */
export const STANDBY_SERVER = `case when ${COMMITS_NEED_STANDBY} then ${DATABASE_ID} end`;

/** The start-up option of the sessions in which `SKIP_FLUSH` has an effect. They run only single statements. */
export const MAY_SKIP_FLUSH = "-c owed.may_skip_flush=on";

/**
 * A condition that is always true, and lets its statement commit without waiting for the WAL flush. A claim undone by a
 * server crash is harmless: the row is still owed. An outcome cannot survive without its claim, because the WAL is
 * written in order.
 *
 * It has no effect while the server has a synchronous standby. There, a restart or a cancel makes the commits visible
 * that were waiting for the standby. A synchronous claim returns only once the standby has those too, so that no event
 * is delivered that a failover can still lose.
 */
export const SKIP_FLUSH = `(
  select case
    when current_setting('owed.may_skip_flush', true) = 'on' and not ${HAS_SYNCHRONOUS_STANDBY}
      then set_config('synchronous_commit', 'off', true) = 'off'
    else true
  end
)`;

/**
 * A condition that locks one key of a table until the transaction ends, and is false if another transaction has that
 * lock. An INSERT has no SKIP LOCKED, so without this it would wait for an uncommitted row with the same key.
 *
 * @param table the table's name with its schema, because all schemas of a database share its advisory locks
 * @param key a text expression
 */
export function tryLockKey(table: string, key: string): string {
  return `pg_try_advisory_xact_lock(hashtextextended(${literal(`${table} `)} || ${key}, 0))`;
}

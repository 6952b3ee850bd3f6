/**
 * The statements of an acknowledgement: the transaction in which a handler's own writes commit together with its
 * delivery's success. There are two strategies; see `../acknowledgement/open.ts`.
 *
 * - Success first, for one unordered delivery with a live lease: `succeedAhead`, the handler's work, COMMIT.
 * - Lock first, for the rest: `openAcknowledgement`, the handler's work in a savepoint, `succeedWithin`, COMMIT. If the
 *   handler fails, its savepoint is rolled back and `settleWithin` records the failure. In a transaction that the
 *   application opened, `lockFence` takes the place of `openAcknowledgement`.
 *
 * Either way, the first statement checks the fence and locks the row until the transaction ends. If another relay has
 * claimed the row, the work never starts. Once the row is locked, claims skip it even after its lease has expired.
 */
import type { Fence } from "../../contract/settlement.ts";
import { type ColumnsOf, flag, integer, json, text } from "../../sql/columns.ts";
import type { ParameterSql } from "../../sql/statement.ts";
import { cachedIfLarge, type LargeFile, largeFileColumn } from "../table_plans.ts";
import { encodeInstant } from "../timestamps.ts";
import { HISTORY_COLUMNS } from "./fragments/deliveries.ts";
import { FENCE_PARAMETERS, fenceIn, isHeldByClaim } from "./fragments/leases.ts";
import { LOW_ROW_ESTIMATE } from "./fragments/planner.ts";
import { HAS_SYNCHRONOUS_STANDBY, setTimeouts, TIMEOUT_MS, type Timeouts } from "./fragments/session.ts";
import * as parameter from "./parameter.ts";
import { anyFenceIn, claimsIn, EXCEPTION_COLUMNS, FENCES_BY_CLAIM, recordOutcomes, SETTLEMENTS } from "./settle.ts";
import { statement } from "./statement.ts";

/** From this size, the planner prefers an index for the ten rows that it expects of a list of ids. */
const LARGE_TABLE_PAGES = 80;

/** The result of an acknowledgement's first statement. */
export interface LockResult {
  /** Whether it locked every row under its claim. If not, the handler's work must not start. */
  readonly areAllLocked: boolean;
  /** The file node of `deliveries` if that table is large, for `TablePlans`. */
  readonly largeTableFile: LargeFile;
}

/** The server's session of a transaction that we opened. */
export interface ServerSession extends Timeouts {
  readonly pid: number;
  /** Tells this transaction from the session's later ones. */
  readonly transactionStart: string;
  readonly initialRole: string;
}

const BATCH_PARAMETERS = { fences: FENCES_BY_CLAIM, count: parameter.integer };
const SESSION_PARAMETERS = {
  pid: parameter.integer,
  transactionStart: parameter.text,
  isCommitSent: parameter.boolean,
};

/**
 * Builds the statements of acknowledgements.
 *
 * @param owed the schema's quoted name
 * @param largeTableFile the file node of `deliveries`, if that table is known to be large; see `TablePlans`
 */
export function acknowledgeStatements(owed: string, largeTableFile: LargeFile = null) {
  /**
   * The count gives the statement one row even if a claim is lost, so that `sessionColumns` sets its timeouts then too.
   * The transaction may still hold locks: on the rest of a batch, or on a row that changed while the statement waited.
   */
  function lockColumns(expectedRows: string): ColumnsOf<LockResult> {
    return {
      areAllLocked: flag(`count(*) = ${expectedRows}`),
      largeTableFile: largeFileColumn(`${owed}.deliveries`, LARGE_TABLE_PAGES, largeTableFile),
    };
  }

  // These write nothing, but take the table locks that the outcome will need. If maintenance has locked either table,
  // the transaction then waits before the handler's work. A wait at the commit would time out and undo that work.
  const tableLocks = `
    deliveries_lock as (delete from ${owed}.deliveries where false),
    history_lock as (insert into ${owed}.history (id) select 0 where false)`;

  return {
    /**
     * Records one success before the handler's work. The delete waits for the row's lock, and then holds it. If the row
     * does not qualify, nothing is written, and the caller tries `openAcknowledgement`.
     */
    succeedAhead: cachedIfLarge(largeTableFile, {
      name: "succeed_ahead",
      parameters: { ...FENCE_PARAMETERS, timeoutMs: TIMEOUT_MS },
      sql: (fence, columns) => `
        with deleted as (
          delete from ${owed}.deliveries delivery
          where ${maySucceedAhead("delivery", fence)}
          returning delivery.*
        ),
        archived as (${copyToHistory(owed, "deleted")})
        select ${columns} from archived`,
      columns: ({ timeoutMs }) => ({ ...lockColumns("1"), ...sessionColumns(timeoutMs) }),
    }),

    /** Like `succeedAhead`, without the copy to `history`. */
    forgetAhead: cachedIfLarge(largeTableFile, {
      name: "forget_ahead",
      parameters: { ...FENCE_PARAMETERS, timeoutMs: TIMEOUT_MS },
      sql: (fence, columns) => `
        with deleted as (
          delete from ${owed}.deliveries delivery
          where ${maySucceedAhead("delivery", fence)}
          returning delivery.id
        )
        select ${columns} from deleted`,
      columns: ({ timeoutMs }) => ({ ...lockColumns("1"), ...sessionColumns(timeoutMs) }),
    }),

    /**
     * Corrects the time that `succeedAhead` stored, after slow work. Deletes and reinserts the row, because the relay's
     * role may lack UPDATE on `history`.
     */
    stampSuccess: statement({
      name: "stamp_success",
      plan: "each execution",
      parameters: FENCE_PARAMETERS,
      sql: ({ id, claimedBy, claimedAt }) => `
        with deleted as (
          delete from ${owed}.history
          where id = ${id} and claimed_by = ${claimedBy} and claimed_at = ${claimedAt}
          returning *
        )
        insert into ${owed}.history (${HISTORY_COLUMNS}, attempts, succeeded_at)
        select ${HISTORY_COLUMNS}, attempts, clock_timestamp() from deleted`,
    }),

    /** Locks one claimed row in a transaction that we opened, and sets that transaction's timeouts. */
    openAcknowledgement: cachedIfLarge(largeTableFile, {
      name: "open_acknowledgement",
      parameters: { ...FENCE_PARAMETERS, timeoutMs: TIMEOUT_MS },
      sql: (fence, columns) => `with locked as (${lockOne(owed, fence)}), ${tableLocks} select ${columns} from locked`,
      columns: ({ timeoutMs }) => ({ ...lockColumns("1"), ...sessionColumns(timeoutMs) }),
    }),

    /** Like `openAcknowledgement`, for the rows of a batch. */
    openBatch: cachedIfLarge(largeTableFile, {
      name: "open_batch",
      parameters: { ...BATCH_PARAMETERS, timeoutMs: TIMEOUT_MS },
      sql: ({ fences }, columns) =>
        `with locked as (${lockAll(owed, fences)}), ${tableLocks} select ${columns} from locked`,
      columns: ({ count, timeoutMs }) => ({ ...lockColumns(count), ...sessionColumns(timeoutMs) }),
    }),

    /** Locks one claimed row in the application's transaction, whose timeouts must not change. */
    lockFence: cachedIfLarge(largeTableFile, {
      name: "lock_fence",
      parameters: FENCE_PARAMETERS,
      sql: (fence, columns) => `select ${columns} from (${lockOne(owed, fence)}) locked`,
      columns: lockColumns("1"),
    }),

    /** Like `lockFence`, for the rows of a batch. */
    lockBatch: cachedIfLarge(largeTableFile, {
      name: "lock_batch",
      parameters: BATCH_PARAMETERS,
      sql: ({ fences }, columns) => `select ${columns} from (${lockAll(owed, fences)}) locked`,
      columns: ({ count }) => lockColumns(count),
    }),

    /** Records the success of a row that this transaction has locked, or else aborts the transaction. */
    succeedWithin: cachedIfLarge(largeTableFile, {
      name: "succeed_within",
      parameters: FENCE_PARAMETERS,
      sql: (fence) => `
        with deleted as (
          delete from ${owed}.deliveries delivery
          where ${isHeldByClaim("delivery", fence)}
          returning delivery.*
        ),
        archived as (${copyToHistory(owed, "deleted")})
        select ${abortUnless("count(*) = 1")} from archived`,
    }),

    /** Like `succeedWithin`, without the copy to `history`. */
    forgetWithin: cachedIfLarge(largeTableFile, {
      name: "forget_within",
      parameters: FENCE_PARAMETERS,
      sql: (fence) => `
        with deleted as (
          delete from ${owed}.deliveries delivery
          where ${isHeldByClaim("delivery", fence)}
          returning delivery.id
        )
        select ${abortUnless("count(*) = 1")} from deleted`,
    }),

    /** Like `succeedWithin`, for a batch in which every delivery succeeded. */
    succeedBatch: cachedIfLarge(largeTableFile, {
      name: "succeed_batch",
      parameters: BATCH_PARAMETERS,
      sql: ({ fences, count }) => `
        with deleted as (
          delete from ${owed}.deliveries delivery
          where delivery.ctid = any(array(${heldCtids(owed, fences)}))
          returning delivery.*
        ),
        archived as (${copyToHistory(owed, "deleted")})
        select ${abortUnless(`count(*) = ${count}`)} from archived`,
    }),

    /** Like `succeedBatch`, without the copy to `history`. */
    forgetBatch: cachedIfLarge(largeTableFile, {
      name: "forget_batch",
      parameters: BATCH_PARAMETERS,
      sql: ({ fences, count }) => `
        with deleted as (
          delete from ${owed}.deliveries delivery
          where delivery.ctid = any(array(${heldCtids(owed, fences)}))
          returning delivery.id
        )
        select ${abortUnless(`count(*) = ${count}`)} from deleted`,
    }),

    /**
     * Records the mixed outcomes of a batch that this transaction has locked. Aborts it if any is missed. Returns the
     * ids of those that it recorded as cancelled, on request.
     */
    settleBatch: cachedIfLarge(largeTableFile, {
      name: "settle_batch",
      parameters: { settlements: SETTLEMENTS, now: parameter.clock },
      sql: ({ settlements, now }, columns) =>
        recordOutcomes(owed, {
          settlements,
          lock: "for no key update",
          recordedAt: "clock_timestamp()",
          delaysFrom: now,
          selectList: `${columns}, ${abortUnless("count(*) filter (where not exceptions.is_cancelled) = 0")}`,
        }),
      columns: { cancelledIds: json<string[]>("coalesce(json_agg(exceptions.id::text), '[]')") },
    }),

    /** Records outcomes in an open transaction, and returns the exceptions. Waits for the rows' locks. */
    settleWithin: cachedIfLarge(largeTableFile, {
      name: "settle_within",
      parameters: { settlements: SETTLEMENTS, now: parameter.clock },
      sql: ({ settlements, now }, columns) =>
        recordOutcomes(owed, {
          settlements,
          lock: "for no key update",
          recordedAt: "clock_timestamp()",
          delaysFrom: now,
          selectList: columns,
        }),
      columns: EXCEPTION_COLUMNS,
    }),

    /** Cancels the statement of a hung acknowledgement, if `mayInterrupt` allows it. */
    cancelBackend: statement({
      name: "cancel_backend",
      parameters: SESSION_PARAMETERS,
      sql: (session) => `
        select pg_cancel_backend(activity.pid)::text
        from pg_stat_activity activity
        where ${mayInterrupt("activity", session)}`,
    }),

    /** Like `cancelBackend`, but ends the session, which frees its locks. */
    terminateBackend: statement({
      name: "terminate_backend",
      parameters: SESSION_PARAMETERS,
      sql: (session) => `
        select pg_terminate_backend(activity.pid)::text
        from pg_stat_activity activity
        where ${mayInterrupt("activity", session)}`,
    }),
  };
}

/**
 * Whether a session still runs the hung transaction, and can be interrupted safely.
 *
 * Interrupting a COMMIT does not undo it once it is written, but ends its wait for a synchronous standby. Its events
 * would then be delivered although a failover can still lose them. Testing for that wait is not enough, because a signal
 * that arrives while the commit is being flushed stays pending until the wait begins. So on a server that has such a
 * standby, a transaction whose COMMIT was sent is left alone.
 */
function mayInterrupt(
  activity: string,
  { pid, transactionStart, isCommitSent }: Readonly<Record<keyof typeof SESSION_PARAMETERS, string>>,
): string {
  return `${activity}.pid = ${pid}
    and ${encodeInstant(`${activity}.xact_start`)} = ${transactionStart}
    and not (${isCommitSent} and ${HAS_SYNCHRONOUS_STANDBY})`;
}

/**
 * Whether the success may be written first. If the handler then fails, the rollback frees the row's lock, and only the
 * lease protects it until the failure is recorded. So the lease must be live. It can still expire during the work, and
 * the failure must then be recorded within `TAKEOVER_DELAY_MS` of another claim. A later one is lost, which counts as a
 * lapse. Excluding rows with lapses keeps that from happening to one delivery again and again.
 */
function maySucceedAhead(delivery: string, fence: ParameterSql<Fence>): string {
  return `${isHeldByClaim(delivery, fence)}
    and ${delivery}.leased_until > statement_timestamp()
    and ${delivery}.lapses = 0`;
}

/** Copies the deliveries in a CTE to `history`, and counts their successful attempt. */
function copyToHistory(owed: string, cte: string): string {
  return `
    insert into ${owed}.history (${HISTORY_COLUMNS}, attempts, succeeded_at)
    select ${HISTORY_COLUMNS}, attempts + 1, clock_timestamp() from ${cte}
    returning id`;
}

/** Locks a row if its claim still holds it. Waits for any other lock, and then checks the fence again. */
function lockOne(owed: string, fence: ParameterSql<Fence>): string {
  return `
    select 1
    from ${owed}.deliveries delivery
    where ${isHeldByClaim("delivery", fence)}
    for no key update`;
}

/**
 * Like `lockOne`, for `FENCES_BY_CLAIM`. Locks in the order of the ids, so that overlapping batches cannot deadlock.
 */
function lockAll(owed: string, fences: string): string {
  return `
    select 1
    from (
      select json_array_elements_text(claim.ids)::bigint as id, claim.claimed_by, claim.claimed_at
      from (select * from ${claimsIn(fences)} ${LOW_ROW_ESTIMATE}) claim
      order by id
      ${LOW_ROW_ESTIMATE}
    ) fence
    cross join lateral (
      select 1
      from ${owed}.deliveries delivery
      where ${isHeldByClaim("delivery", fenceIn("fence"))}
      limit 1
      for no key update
    ) held`;
}

/** Selects the `ctid`s of the rows that `FENCES_BY_CLAIM` hold. The rows must be locked, so that they cannot move. */
function heldCtids(owed: string, fences: string): string {
  return `
    select held.ctid
    from ${claimsIn(fences)} claim
    cross join lateral (
      select delivery.ctid
      from ${owed}.deliveries delivery
      where ${isHeldByClaim("delivery", anyFenceIn("claim"))}
      offset 0
    ) held`;
}

/**
 * Raises a division by zero unless the condition is true. COMMIT is sent without waiting for the statement's result, so
 * only an error can keep the handler's work from committing without its outcome.
 */
function abortUnless(condition: string): string {
  return `1 / (${condition})::int`;
}

/** Identifies the session, and sets timeouts so that a relay that hangs or vanishes cannot keep its locks forever. */
function sessionColumns(timeoutMs: string): ColumnsOf<ServerSession> {
  return {
    pid: integer("pg_backend_pid()"),
    transactionStart: text(encodeInstant("now()")),
    initialRole: text("current_setting('role')"),
    ...setTimeouts(timeoutMs),
  };
}

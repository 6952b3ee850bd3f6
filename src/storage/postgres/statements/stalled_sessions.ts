/**
 * The statements that end sessions whose client stopped in the middle of a statement. Between Describe and Bind neither
 * the idle nor the statement timeout applies, so a frozen process would hold its locks forever.
 */
import { type ColumnsOf, flag, integer, nullable, text } from "../../sql/columns.ts";
import { literal } from "../identifiers.ts";
import * as parameter from "./parameter.ts";
import { statement } from "./statement.ts";

/** By transaction id, for how many milliseconds each is known to have been open. */
export type TransactionAges = Readonly<Record<string, number>>;

/** A session that is stalled, or that has written and whose state is hidden. */
export interface StalledSession {
  readonly pid: number;
  readonly login: string | null;
  /** Never null if `isHidden`. */
  readonly transactionId: string | null;
  /** Without `pg_read_all_stats`, Postgres shows neither the state nor the times of another login's session. */
  readonly isHidden: boolean;
  /** Whether it has outlasted its limit, and holds a lock that other workers need. */
  readonly isBlocking: boolean;
  readonly mayEnd: boolean;
  readonly wasEnded: boolean;
}

const COLUMNS: ColumnsOf<StalledSession> = {
  pid: integer("judged.pid"),
  login: nullable(text("judged.login")),
  transactionId: nullable(text("judged.transaction_id")),
  isHidden: flag("judged.is_hidden"),
  isBlocking: flag("judged.is_blocking"),
  mayEnd: flag("judged.may_end"),
  wasEnded: flag("case when judged.is_blocking and judged.may_end then pg_terminate_backend(judged.pid) end"),
};

/** Builds the statements. `owed` is the schema's quoted name. */
export function stalledSessionStatements(owed: string) {
  const ages = parameter.jsonMap<TransactionAges>();
  return {
    /**
     * Ends each stalled session that locks a delivery whose lease has expired, as a frozen relay's does. `afterMs` says
     * for each receiver how long a session may be silent; a second is the minimum. Other receivers are left to their
     * own relays.
     */
    endStalled: statement({
      name: "end_stalled",
      parameters: { afterMs: parameter.jsonMap<Readonly<Record<string, number>>>(), ages },
      sql: ({ afterMs, ages }, columns) => {
        const locksDelivery = `exists (
          select
          from ${owed}.deliveries delivery
          where delivery.completed_at is null
            and delivery.leased_until < clock_timestamp()
            and stalled.silent_for > (${afterMs} ->> delivery.receiver_key)::float8 * interval '1 millisecond'
            -- A row's xmax is the id of the transaction that locks it.
            and delivery.xmax = any(array(
              select transactionid from pg_locks where pid = stalled.pid and transactionid is not null
            ))
        )`;
        return `select ${columns} from (${judgedSessions(ages, "interval '1 second'", locksDelivery)}) judged`;
      },
      columns: COLUMNS,
    }),

    /**
     * Ends the stalled sessions that have written to the inbox, since copies of their messages would wait forever. An
     * uncommitted row is invisible, so they are recognised by their lock on the table, which only consumers write to.
     */
    endStalledMessages: statement({
      name: "end_stalled_messages",
      parameters: { afterMs: parameter.duration, ages },
      sql: ({ afterMs, ages }, columns) => {
        const locksInbox = `exists (
          select
          from pg_locks table_lock
          where table_lock.pid = stalled.pid
            and table_lock.relation = ${literal(`${owed}.inbox`)}::regclass
            and table_lock.mode = 'RowExclusiveLock'
            and table_lock.granted
        )`;
        return `select ${columns} from (${judgedSessions(ages, afterMs, locksInbox)}) judged`;
      },
      columns: COLUMNS,
    }),
  };
}

/**
 * Selects the sessions of `StalledSession`. A commit that waits for a synchronous standby has another wait event, and
 * must never be ended. A hidden session may be such a commit, so it is only reported.
 *
 * @param holdsLock a condition on `stalled`, which is tested only for a session that was silent for over `longerThan`
 */
function judgedSessions(ages: string, longerThan: string, holdsLock: string): string {
  return `
    with stalled as materialized (
      select activity.pid, activity.usename as login, activity.backend_xid as transaction_id,
        activity.state is null as is_hidden,
        coalesce(
          clock_timestamp() - activity.query_start,
          (${ages} ->> activity.backend_xid::text)::float8 * interval '1 millisecond'
        ) as silent_for,
        activity.state is not null
          and (pg_has_role(activity.usesysid, 'usage') or pg_has_role('pg_signal_backend', 'usage'))
          -- Only a superuser may end a superuser's session.
          and (
            current_setting('is_superuser')::bool
            or not exists (select from pg_roles login where login.oid = activity.usesysid and login.rolsuper)
          ) as may_end
      from pg_stat_activity activity
      where activity.datname = current_database()
        and (
          activity.state = 'active' and activity.wait_event = 'ClientRead'
          or activity.state is null and activity.usename is not null and activity.backend_xid is not null
        )
        -- COPY waits for its data in the same state.
        and not exists (select from pg_stat_progress_copy copying where copying.pid = activity.pid)
    )
    select stalled.*, case when stalled.silent_for > ${longerThan} then ${holdsLock} else false end as is_blocking
    from stalled
    -- Tests the locks once for each session.
    offset 0`;
}

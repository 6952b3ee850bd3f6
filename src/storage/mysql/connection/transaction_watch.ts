/**
 * Follows an application's transaction by wrapping methods of its connection. The server cannot tell one transaction
 * from the next, so only this shows that a fire comes after the COMMIT.
 */
import { errorMonitor } from "node:events";
import { boundariesIn, implicitCommitIn, mayHaveSeveralResults, maySetSavepoint } from "../../connection/boundaries.ts";
import {
  callObserved,
  type DriverConnection,
  hasStatus,
  isAutocommitting,
  isOutsideTransaction,
  statementTextOf,
} from "../drivers/mysql2.ts";
import { DEADLOCK, errnoOf, isConnectionLoss } from "../drivers/errors.ts";

let transactionCount = 0;

/** What is known about one transaction. */
export class WatchedTransaction {
  readonly id: string = String(++transactionCount);
  /** Whether a statement that ends it has been queued. Later statements run outside it. */
  isEnding = false;
  /** Whether a COMMIT or ROLLBACK has been queued, or the connection given up. */
  isOwnerDone = false;
  /** Whether it is over, so that other sessions see what it committed. */
  hasEnded = false;
  /** Whether it contains events or an acknowledgement. */
  hasWritten = false;
  hadSavepoints = false;
  /** Whether its owner committed after something else had ended it, so that the rest of the change autocommitted. */
  endedEarly = false;
  /** Whether the connection has gone on to another transaction or user. */
  isSuperseded = false;
  /** Whether the application has given the connection up. Shared by all transactions since it took the connection. */
  readonly checkout: { isOver: boolean };

  constructor(previous?: WatchedTransaction) {
    this.checkout = previous?.checkout.isOver === false ? previous.checkout : { isOver: false };
  }

  end(): void {
    this.isEnding = this.hasEnded = true;
  }
}

/** Methods after which the connection no longer belongs to the transaction. */
const DETACHING = ["release", "reset", "changeUser", "destroy", "end"] as const;

/** Sent in place of a COMMIT that would succeed with nothing, or only the rest of the change, left to store. */
const REFUSAL = "signal sqlstate '40000' set message_text = " +
  "'Cannot commit: the transaction was refused or ended early, as by a deadlock; check what was stored'";

/** The end of an application's XA transaction shows only in the reply, so it looks early until the next one begins. */
const XA_START = /^\s*xa\s+(?:start|begin)\b/i;

/** What is known about one connection. */
interface Watch {
  current: WatchedTransaction;
  /** Whether the transaction that the application thinks is open was ended behind its back. Outlasts a later join. */
  refusesCommit: boolean;
  /** As of the last reply that had a status. */
  isAutocommitting?: boolean | undefined;
}

type Send = (...args: unknown[]) => unknown;

const watched = new WeakMap<DriverConnection, Watch>();

/** Makes the application's next COMMIT on a watched connection fail, unless it rolls back or begins again first. */
export function refuseCommit(connection: DriverConnection): void {
  watched.get(connection)!.refusesCommit = true;
}

/** Whether the application has yet to end a transaction that it can no longer commit. */
export function isCommitRefused(connection: DriverConnection): boolean {
  return watched.get(connection)?.refusesCommit ?? false;
}

/** Returns the transaction that is open on a connection, as far as its statements show. */
export function watchTransaction(connection: DriverConnection): WatchedTransaction {
  const known = watched.get(connection);
  if (known) {
    if (known.current.isEnding) known.current = new WatchedTransaction(known.current);
    return known.current;
  }

  const watch: Watch = { current: new WatchedTransaction(), refusesCommit: false };
  watched.set(connection, watch);
  const query: Send = connection.query.bind(connection);
  for (const method of ["query", "execute"] as const) {
    const original = connection[method].bind(connection);
    connection[method] = (...args) => {
      if (watch.refusesCommit) {
        const text = statementTextOf(args);
        const [boundary] = boundariesIn(text, "mysql");
        watch.refusesCommit = boundary === undefined && !XA_START.test(text);
        if (boundary?.command.toLowerCase() === "commit") return failCommit(watch.current, query, args);
      }
      return watch.current.isEnding ? runAfterEnd(watch.current, original, args) : runInside(watch, original, args);
    };
  }
  for (const method of DETACHING) {
    const original: unknown = Reflect.get(connection, method);
    if (typeof original !== "function") continue;
    Reflect.set(connection, method, (...args: unknown[]): unknown => {
      watch.current.isSuperseded = watch.current.isOwnerDone = watch.current.checkout.isOver = true;
      // The next user must not inherit the read-only transaction that replaced a lost one.
      if (watch.refusesCommit && method === "release") query("rollback", () => {});
      watch.refusesCommit = false;
      if (!watch.current.isEnding) watch.current.end();
      return original.apply(connection, args);
    });
  }
  connection.on(errorMonitor, () => watch.current.end());
  return watch.current;
}

/** Runs a statement of an open transaction, and notes whether its text or its reply ends the transaction. */
function runInside(watch: Watch, original: Send, args: unknown[]): unknown {
  const tx = watch.current;
  const text = statementTextOf(args);
  const boundaries = boundariesIn(text, "mysql");
  const [boundary] = boundaries;
  const implicitCommit = implicitCommitIn(text);
  if (implicitCommit !== undefined && tx.hasWritten) {
    throw new TypeError(
      `Cannot run "${implicitCommit}" in a transaction that has fired events: MySQL would commit them before the rest of ` +
        `the change; commit or roll back first`,
    );
  }
  const ends = boundary !== undefined || implicitCommit !== undefined;
  tx.isEnding = ends;
  tx.isOwnerDone = ends;
  tx.isSuperseded = boundaries.at(-1)?.begins ?? false;
  tx.hadSavepoints ||= maySetSavepoint(text, "mysql");
  return callObserved(original, args, (error, result) => {
    const replies = Array.isArray(result) && mayHaveSeveralResults(text) ? result : [result];
    watch.isAutocommitting = replies.some(hasStatus) ? replies.some(isAutocommitting) : watch.isAutocommitting;
    if (ends || errnoOf(error) === DEADLOCK || isConnectionLoss(error) || replies.some(isOutsideTransaction)) {
      // Without autocommit, the next transaction begins implicitly, so a COMMIT may rightly be its end.
      if (!tx.isEnding && watch.isAutocommitting !== false) watch.refusesCommit = true;
      tx.end();
    }
  });
}

/** Ends whatever is open, and has the server fail the application's statement, so that any style of call sees it. */
function failCommit(tx: WatchedTransaction, query: Send, args: unknown[]): unknown {
  tx.endedEarly ||= tx.hasWritten && !tx.isSuperseded;
  tx.isSuperseded = true;
  tx.end();
  query("rollback", () => {});
  const [statement] = args;
  if (typeof statement === "string") return query(...args.with(0, REFUSAL));
  // The result of `createQuery` is the command itself, and cannot be copied.
  const options = "on" in Object(statement) ? statement as object : { ...statement as object };
  return query(...args.with(0, Object.assign(options, { sql: REFUSAL })));
}

/** Runs a statement after the end. A COMMIT here shows that the application thought the transaction was still open. */
function runAfterEnd(tx: WatchedTransaction, original: Send, args: unknown[]): unknown {
  const [boundary] = tx.isSuperseded || !tx.hasWritten ? [] : boundariesIn(statementTextOf(args), "mysql");
  if (boundary === undefined) return original(...args);
  tx.isSuperseded = true;
  if (boundary.command.toLowerCase() !== "commit") return original(...args);
  // Without autocommit, the next transaction begins implicitly, so this COMMIT may rightly be its end.
  return callObserved(original, args, (_error, result) => tx.endedEarly = isAutocommitting(result));
}

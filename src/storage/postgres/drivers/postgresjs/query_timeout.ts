/**
 * After its `query_timeout`, postgres.js 4 sends a cancel request. If that ends a commit's wait for the synchronous
 * standby, the server reports success, although a failover can lose the commit. So on a server with such a standby, a
 * late result counts as no answer. Elsewhere it is sound, and may be late only because this process was busy.
 */
import { NoAnswer } from "../../../connection/deadline.ts";
import { HAS_SYNCHRONOUS_STANDBY } from "../../statements/fragments/session.ts";
import type { ParsedOptions, PostgresJsTransaction } from "./types.ts";

type Connection = Pick<PostgresJsTransaction, "unsafe">;

/** The driver's timer counts whole milliseconds, and may fire a little early. */
const TIMER_SLACK_MS = 5;

/** Passes a result on, or rejects with `NoAnswer`. */
export type ResultCheck = <R>(result: R) => R | Promise<R>;

/** Call it as a statement that commits is sent. The returned check asks the server only if the result is late. */
export function rejectIfLate(sql: Connection, { query_timeout: seconds }: ParsedOptions): ResultCheck {
  if (!seconds) return passOn;
  const lateFrom = performance.now() + seconds * 1000 - TIMER_SLACK_MS;
  return (result) => performance.now() >= lateFrom ? requireNoStandby(sql).then(() => result) : result;
}

async function requireNoStandby(sql: Connection): Promise<void> {
  const standbys = sql.unsafe(`select 1 as found where ${HAS_SYNCHRONOUS_STANDBY}`, [], { prepare: false }).values();
  // The question's own error would suggest that nothing was committed.
  const hasNone = await standbys.then((rows) => (rows as unknown[]).length === 0, () => false);
  if (!hasNone) throw new NoAnswer();
}

function passOn<R>(result: R): R {
  return result;
}

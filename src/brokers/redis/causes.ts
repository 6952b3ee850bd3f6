import type { FailureCause } from "../../util/failure_policy.ts";
import { causeIn, type CauseTable } from "../shared/causes.ts";
import { describeClientError } from "../shared/errors.ts";

/** A replica's replies to a write, and to a wait for earlier ones. */
const REPLICA_REFUSAL = /\bREADONLY\b|cannot be used with replica instances/;

// The prefixes of Redis's error replies, and the clients' own errors.
const CAUSES: CauseTable = [
  ["credentialsRejected", /\b(NOAUTH|WRONGPASS|DENIED)\b/],
  ["connectionLimit", /max number of clients/],
  ["readOnly", /\b(LOADING|MASTERDOWN|CLUSTERDOWN|NOREPLICAS|BUSY)\b|instance state changed/],
  ["readOnly", REPLICA_REFUSAL],
  // MISCONF means that it cannot write to its disk.
  ["full", /\b(OOM|MISCONF)\b/],
  ["misconfigured", /\b(NOPERM|MOVED|NOGROUP|WRONGTYPE)\b|unknown command|only queued|appendonly is disabled/],
  ["unreachable", /MaxRetriesPerRequestError|Stream isn't writeable|client is (closed|offline)|no connection within/],
  ["connectionLost", /Connection is closed|Socket closed|the connection changed/],
  ["noReply", /Command timed out/],
];

const DENIED =
  /NOPERM|ACL failure|can't (run this|access)|unknown (Redis |sub)?command|unsupported|not (allowed|supported|available)/i;

/** Maps an error of Redis or its client to its cause. */
export function causeOf(error: unknown): FailureCause {
  return causeIn(CAUSES, error);
}

/** Whether Redis has reached `maxmemory`. It then refuses the commands that add data, and serves the others. */
export function isOutOfMemory(error: unknown): boolean {
  return /\bOOM\b/.test(describeClientError(error));
}

/** Whether the connection leads to a replica, as it does when it stays on the former primary after a failover. */
export function isFromReplica(error: unknown): boolean {
  return REPLICA_REFUSAL.test(describeClientError(error));
}

/** Whether the user's permissions, a proxy or a hosted service forbid a command, which a retry does not change. */
export function isDenied(error: unknown): boolean {
  // A full Redis also says "not allowed".
  return !isOutOfMemory(error) && DENIED.test(describeClientError(error));
}

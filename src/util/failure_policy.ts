/**
 * The failure policy of every database and broker. A driver or broker maps its errors to a `FailureCause`, and decides
 * nothing else.
 * @module
 */

/** Why a request to a service failed. */
export type FailureCause =
  /** No connection could be opened, so nothing was sent: DNS, TCP, TLS, or a proxy without a backend. */
  | "unreachable"
  | "credentialsRejected"
  /** The server has no database of the configured name. */
  | "databaseMissing"
  | "connectionLimit"
  /** The service accepted the credentials and then refused the connection, and its client does not say why. */
  | "loginRefused"
  /** The service limits the rate of requests, and this one was over the limit. */
  | "throttled"
  /** The service is a replica, or is starting, stopping or in maintenance. */
  | "readOnly"
  /** The service is out of disk or memory. */
  | "full"
  /** A broker's stream has reached its own limit, and rejects new messages. */
  | "streamFull"
  /** Another transaction keeps a lock that all such requests need: on a table, or on SQLite's whole file. */
  | "locked"
  /** A request that needs little time has not finished. It probably waits for a lock, but the service does not say. */
  | "blocked"
  /** Commits wait for a synchronous standby, which is down or cut off. */
  | "standbyMissing"
  /** The service works, but its setup or the account's permissions allow no request of this kind. */
  | "misconfigured"
  /** A broker is set up so that it can lose confirmed messages, and owed refuses to publish to it. */
  | "lossySetup"
  /** The database works again, but has lost a session without closing its connection, as in a failover. */
  | "sessionGone"
  /** A gateway may have passed the request on, and got no valid reply. */
  | "gatewayError"
  /** The broker remembers the message's id from an earlier send, but has not stored the message. */
  | "duplicateNotStored"
  /** The error is not in the service's list. */
  | "unknown"
  /** The connection ended after the request was sent. */
  | "connectionLost"
  /** The request was sent, and no valid reply came in time. */
  | "noReply"
  /** The service ended the request or its transaction because it took too long. */
  | "serverTimeout"
  /** The database closed the connection because its transaction was idle or open for too long. */
  | "sessionTimeout"
  /** The service works, and rejected this request. */
  | "rejected";

/**
 * Who a failure counts against. An `outage` uses no attempt. A failure of the `delivery` uses one. `either` uses one
 * only if the service accepts other requests.
 */
export type Blame = "outage" | "delivery" | "either";

const POLICY: Readonly<Record<FailureCause, readonly [Blame, description: string]>> = {
  unreachable: ["outage", "no connection"],
  credentialsRejected: ["outage", "credentials rejected"],
  databaseMissing: ["outage", "no such database"],
  connectionLimit: ["outage", "connection limit reached"],
  loginRefused: ["outage", "connection limit reached, or no access"],
  throttled: ["outage", "throttled"],
  readOnly: ["outage", "read-only or offline"],
  full: ["outage", "out of disk or memory"],
  streamFull: ["outage", "its stream is full"],
  locked: ["outage", "locked"],
  blocked: ["outage", "no reply in time, probably locked or overloaded"],
  standbyMissing: ["outage", "commits wait for a synchronous standby"],
  misconfigured: ["outage", "wrong setup or permissions"],
  lossySetup: ["outage", "refused, because its setup can lose messages"],
  sessionGone: ["outage", "session lost"],
  gatewayError: ["either", "gateway error"],
  duplicateNotStored: ["either", "it takes a message that it has not stored for a duplicate"],
  unknown: ["either", "unknown cause"],
  connectionLost: ["either", "connection lost"],
  noReply: ["either", "no reply"],
  serverTimeout: ["delivery", "timed out on the server"],
  sessionTimeout: ["delivery", "transaction idle or open too long"],
  rejected: ["delivery", "request rejected"],
};

export function blameFor(cause: FailureCause): Blame {
  return POLICY[cause][0];
}

/** The cause as logs, probes and `check` name it, such as `credentials rejected`. */
export function describeCause(cause: FailureCause): string {
  return POLICY[cause][1];
}

/** The cause of a failure that came before the request was sent, for which the request cannot be to blame. */
export function beforeSending(cause: FailureCause): FailureCause {
  if (blameFor(cause) === "outage") return cause;
  return cause === "rejected" ? "misconfigured" : "unreachable";
}

// A registered symbol, so that another copy of the library can read it.
const CAUSE = Symbol.for("owed.failureCause");

/** Attaches a cause to an error, and returns the error. */
export function withFailureCause<E extends Error>(error: E, cause: FailureCause): E {
  return Object.defineProperty(error, CAUSE, { value: cause, configurable: true });
}

/** The cause that `withFailureCause` attached, if any. Never throws. */
export function failureCauseOf(error: unknown): FailureCause | undefined {
  try {
    const cause = (error as { [CAUSE]: FailureCause })[CAUSE];
    return Object.hasOwn(POLICY, cause) ? cause : undefined;
  } catch {
    // The thrown value is nullish, or a proxy.
    return undefined;
  }
}

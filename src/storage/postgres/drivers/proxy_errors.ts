/**
 * Classifies the errors that poolers and proxies raise themselves. Their codes say little: PgBouncer sends 08P01, and
 * Supavisor and Neon send XX000. Their messages are never translated, so those are matched instead.
 */
import type { FailureCause } from "../../../util/failure_policy.ts";
import type { DatabaseFailure } from "../../connection/errors.ts";

/** The first match decides. A request that meets `connectionLimit` is sent again, so it must not have run. */
type CausesByMessage = readonly (readonly [FailureCause, RegExp])[];

/** From the calls of `disconnect_client` and `disconnect_server` in its source. */
const PGBOUNCER: CausesByMessage = [
  ["connectionLimit", /^(no more connections allowed|client connections exceeded)/],
  ["unreachable", /^(query_wait_timeout|client_login_timeout|server login has been failing)/],
  ["unreachable", /^(pgbouncer cannot connect to server|database ".*" is disabled)/],
  ["credentialsRejected", /^(\S+ authentication failed$|no such user|login rejected)/],
  ["databaseMissing", /^no such database/],
  ["connectionLost", /^server conn crashed/],
];

/** From `lib/supavisor/errors`. Older versions have no name in parentheses. */
const SUPAVISOR: CausesByMessage = [
  ["connectionLimit", /^\(EMAX(CONN|CONNSESSION|POOLSREACHED)\)/],
  ["connectionLimit", /^(Max client connections reached|MaxClientsInSessionMode)/],
  ["credentialsRejected", /^(\(ECIRCUITBREAKER\)|Circuit breaker open:) too many authentication/i],
  ["unreachable", /^\(E(CHECKOUT\w+|POOL\w+|PROXY\w+|CIRCUITBREAKER|SUBSCRIBERETRIES|WORKERNOTFOUND)\)/],
  ["unreachable", /^\(EAUTHQUERY\) auth_query (connection failed|secret check timed out)/],
  ["unreachable", /^(Unable to check out|Circuit breaker open|Failed to connect to database)/],
  ["connectionLost", /^\(EDBHANDLEREXITED\)/],
];

/** From the implementations of `UserFacingError` in `proxy/src`, and users' reports of its control plane. */
const NEON: CausesByMessage = [
  ["connectionLimit", /^(Too many connections (attempts|to this endpoint)|Failed to acquire permit to connect)/],
  ["unreachable", /^(Couldn't connect to compute node|Control plane request failed(?!: endpoint cannot be found))/],
  ["unreachable", /^(Your .*has exceeded the .* quota|The endpoint has been disabled)/],
  // It passes on the server's own refusals without their codes.
  ["connectionLimit", /^(sorry, too many clients|remaining connection slots are reserved|too many connections for)/],
  ["unreachable", /^the database system is /],
];

/** From "Troubleshooting for RDS Proxy", which gives no codes. */
const RDS_PROXY: CausesByMessage = [
  ["connectionLimit", /^(The maximum number of client connections to the proxy|Rate of connection to proxy) exceeded/],
  ["connectionLimit", /^The IAM authentication failed because of too many competing requests/],
  ["unreachable", /^Timed-out waiting to acquire database connection/],
];

const CAUSES: CausesByMessage = [...PGBOUNCER, ...SUPAVISOR, ...NEON, ...RDS_PROXY];

/** Describes a proxy's error, given its SQLSTATE. Undefined for any other error. */
export function proxyFailureOf(error: Error, code: string): DatabaseFailure | undefined {
  // Postgres names the routine that raised an error, also when it repeats the message of a foreign server's proxy.
  if (!/^[0-9A-Z]{5}$/.test(code) || (error as { readonly routine?: unknown }).routine) return undefined;
  const [cause] = CAUSES.find(([, message]) => message.test(error.message)) ?? [];
  if (cause !== "unreachable") return cause && { cause, code };
  return { cause, code, symptom: `the proxy has no connection (${error.message}) to the database` };
}

import type { FailureCause } from "../../util/failure_policy.ts";
import { causeIn, type CauseTable } from "../shared/causes.ts";

// The -ERR messages of the NATS protocol, JetStream's error codes, and the client's own errors.
const CAUSES: CauseTable = [
  // The client calls this an AuthorizationError, but the login only took too long.
  ["unreachable", /Authentication Timeout/],
  ["misconfigured", /cannot get \d replicas/],
  ["credentialsRejected", /AuthorizationError|UserAuthenticationExpiredError/],
  ["connectionLimit", /maximum (account active )?connections exceeded/i],
  ["streamFull", /Error 10077 maximum (messages|bytes) exceeded/],
  // A cluster remembers an id from the moment that it gets the message, and some versions even if they reject it.
  ["duplicateNotStored", /Error 10158 |takes it for a duplicate/],
  // The limits of an account or a server, and a failed write.
  ["full", /Error (10002|10023|10028|10047|10077) /],
  // A cluster without a leader, or a stream or consumer that is offline or sealed.
  ["readOnly", /Error (10008|10009|10109|10118|10119) /],
  // The client reports any request that nothing responds to as JetStreamNotEnabled.
  ["readOnly", /JetStreamNotEnabled|NoRespondersError|Error (10039|10076) /],
  ["misconfigured", /PermissionViolationError|Error 10060 |not fit for facts|did not return a JetStream client/],
  ["connectionLost", /ClosedConnectionError|DrainingConnectionError/],
  ["unreachable", /\bConnectionError|connection disconnected/],
];

/** Maps an error of NATS or its client to its cause. */
export function causeOf(error: unknown): FailureCause {
  return causeIn(CAUSES, error);
}

import type { FailureCause } from "../../util/failure_policy.ts";
import { causeIn, type CauseTable } from "../shared/causes.ts";

// The reply codes of AMQP 0-9-1, and amqplib's own errors.
const CAUSES: CauseTable = [
  ["connectionLimit", /connection limit|reached the maximum allowed|No channels left/],
  ["credentialsRejected", /Handshake terminated by server: 403/],
  // CONNECTION_FORCED is a shutdown, maintenance mode or an operator's action.
  ["readOnly", /CONNECTION.FORCED/],
  ["full", /RESOURCE.ERROR/],
  ["serverTimeout", /delivery acknowledgement .*timed out/],
  ["misconfigured", /ACCESS.REFUSED|NOT.(ALLOWED|FOUND|IMPLEMENTED)|PRECONDITION.FAILED|INVALID.PATH|confirms nothing/],
  // amqplib drops the server's reason for refusing to open a virtual host.
  ["loginRefused", /Expected ConnectionOpenOk/],
  ["noReply", /Heartbeat timeout/],
  ["connectionLost", /(Channel|Connection) (ended|clos)|Socket closed|Unexpected close|INTERNAL.ERROR/i],
];

/** Maps an error of RabbitMQ or `amqplib` to its cause. */
export function causeOf(error: unknown): FailureCause {
  return causeIn(CAUSES, error);
}

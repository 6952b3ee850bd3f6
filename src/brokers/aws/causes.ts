import type { FailureCause } from "../../util/failure_policy.ts";
import { causeIn, type CauseTable, type ClientError } from "../shared/causes.ts";

// The errors in the API models of SNS and SQS, those common to all AWS services, and the SDK's own. Names are matched
// at the start of a line, because messages quote the names of topics and queues.
const CAUSES: CauseTable = [
  ["throttled", /^(\S*Throttl|OverLimit|RequestLimitExceeded|ConcurrentAccess)|\(HTTP 429\)$/m],
  ["credentialsRejected", /^(CredentialsProviderError|InvalidClientTokenId|UnrecognizedClient|InvalidAccessKeyId)/m],
  ["credentialsRejected", /^(\w*Signature|ExpiredToken|RequestExpired|MissingAuthenticationToken|InvalidSecurity)/m],
  ["misconfigured", /^(AuthorizationError|AccessDenied|NotAuthorized|OptInRequired|KMS|Kms|\w+LimitExceeded)/m],
  ["misconfigured", /^(NotFound|\S*NonExistentQueue|QueueDoesNotExist|QueueDeletedRecently|InvalidAddress)/m],
  ["misconfigured", /^InvalidParameter.*Invalid parameter: (TopicArn|Topic Name)|Region is missing/m],
  ["readOnly", /^ServiceUnavailable/m],
  ["gatewayError", /\(HTTP 50[234]\)$/m],
  // Bun reports this when a connection closes during the TLS handshake.
  ["connectionLost", /\bERR_SOCKET_CLOSED\b/],
  ["rejected", /^(Invalid(Parameter|Message|Attribute)|ParameterValueInvalid|MissingParameter|Validation)/m],
  ["rejected", /^(\S*BatchRequestTooLong|RequestEntityTooLarge|\S*UnsupportedOperation)/m],
  // Escaping can take a permitted message over the limit for a request. The reply is plain text, without a name.
  ["rejected", /\(HTTP 413\)$/m],
];

/** Maps an error of SNS, SQS or the SDK to its cause. */
export function causeOf(error: unknown): FailureCause {
  return causeIn(CAUSES, error);
}

/** Whether a rejected request was over a size limit. For one entry, only the error's text says so. */
export function isTooLarge(error: unknown): boolean {
  const { name, message } = error as ClientError;
  return /TooLong|TooLarge|Message too long|must be shorter than|HTTP 413/i.test(`${name} ${message}`);
}

/** Whether SQS does not know the queue. Older SDKs use the second name. */
export function isMissingQueue(error: unknown): boolean {
  return /QueueDoesNotExist|NonExistentQueue/.test(String((error as ClientError | undefined)?.name));
}

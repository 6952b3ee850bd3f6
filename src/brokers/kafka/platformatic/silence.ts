/**
 * The client asks for metadata at the first listed host that accepts a connection, and returns to that host after each
 * timeout. While that host is frozen, a producer hardly sends, and a consumer cannot find its group. So owed replaces a
 * client that gets no reply, and the guide's factories list another host first each time.
 * @module
 */
import { withFailureCause } from "../../../util/failure_policy.ts";
import { withTimeout } from "../../../util/timeout.ts";

/**
 * By default, the client gives up on a request after 30 seconds, and Kafka's four refusals of a write for slow replicas
 * take 23 seconds. The limit lies between, so that such a refusal is still reported as itself.
 */
const REPLY_LIMIT_MS = 25_000;

/** The client has not finished a request in time. */
export class Silence extends Error {}

/** Settles like `request`, or rejects with `Silence`. */
export function requireReply<T>(request: Promise<T>): Promise<T> {
  return withTimeout(request, REPLY_LIMIT_MS, () => {
    const advice = "if one host is frozen, list another first in each new client's bootstrapBrokers";
    throw withFailureCause(new Silence(`no reply in ${REPLY_LIMIT_MS / 1000} s; ${advice}`), "noReply");
  });
}

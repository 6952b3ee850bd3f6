import { withFailureCause } from "../../../util/failure_policy.ts";
import { causeIn, type CauseTable } from "../../shared/causes.ts";
import { causeOf, rejectionOf, UNKNOWN_TOPIC_OR_PARTITION } from "../errors.ts";
import { UnusableConsumer } from "../member.ts";
import { Silence } from "./silence.ts";

/** The client's own errors. Those of the cluster have a code, and are the same for every client. */
const CAUSES: CauseTable = [
  ["credentialsRejected", /PLT_KFK_AUTHENTICATION/],
  ["misconfigured", /Broker requires TLS|PLT_KFK_UNSUPPORTED/],
  ["unreachable", /Connection (to \S+|ready) timed out|broker is not available|Cannot find broker|waiting for ready/],
  ["noReply", /Request timed out/],
  // owed has replaced the producer during this send.
  ["connectionLost", /Client (is )?closed|pool is closed/],
];

interface NestedError {
  readonly message?: string;
  readonly code?: unknown;
  /** The cluster's error code and its name. */
  readonly apiCode?: number;
  readonly apiId?: string;
  readonly errors?: readonly unknown[];
  readonly cause?: unknown;
}

/**
 * The client wraps the errors of all tries, hosts and partitions in one tree, together with the cluster's replies, which
 * can hold payloads. This returns a copy of the one that explains the failure, in the form that `../errors.ts` reads.
 */
export function rootError(error: unknown): Error {
  if (error instanceof Silence || error instanceof UnusableConsumer) return error;
  const leaves = leavesOf(error).map(copyOf);
  // A dead host at the end of the list must not hide that the others refused the password.
  const rejectedLogin = leaves.find((leaf) => causeOf(leaf) === "credentialsRejected");
  // The last try can fail because the earlier ones did, as when it finds its fetch session out of date.
  return rejectedLogin ?? leaves.findLast(isExplained) ?? leaves.at(-1)!;
}

function isExplained(error: Error): boolean {
  return rejectionOf(error) !== undefined || causeOf(error) !== "unknown";
}

function leavesOf(error: unknown): NestedError[] {
  const { errors = [], cause } = (error ?? {}) as NestedError;
  const nested = [...errors, cause].filter(Boolean);
  return nested.length === 0 ? [error ?? {}] : nested.flatMap(leavesOf);
}

function copyOf({ message, code, apiCode, apiId }: NestedError): Error {
  // The text is quoted within a sentence.
  const copy = new Error(message?.replace(/\.$/, ""));
  if (apiCode !== undefined) return Object.assign(copy, { code: apiCode, type: apiId });
  // The client replaces this code with a text of its own.
  if (copy.message.startsWith("Unknown topic ")) return Object.assign(copy, { code: UNKNOWN_TOPIC_OR_PARTITION });
  Object.assign(copy, { code });
  return withFailureCause(copy, causeIn(CAUSES, copy));
}

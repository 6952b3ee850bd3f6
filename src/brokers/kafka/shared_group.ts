/**
 * A group's name does not include the prefix, so consumers with different prefixes can end up in one group. With
 * `kafkajs` and `@platformatic/kafka`, its leader then spreads its own topic over all members, and both topics stall.
 * Confluent's client assigns each topic to its own subscribers.
 * @module
 */
import { Buffer } from "node:buffer";
import { withFailureCause } from "../../util/failure_policy.ts";
import { UnusableConsumer } from "./member.ts";

/** The error for a member whose group also reads one of `groupTopics` that is not its own. */
export function sharedGroupError(topic: string, groupTopics: readonly string[]): Error | undefined {
  const other = groupTopics.find((one) => one !== topic);
  if (other === undefined) return undefined;
  const text = `the group of topic "${topic}" also has members that read "${other}", so one of them would stall; ` +
    `give each prefix its own groups, as in groupId: prefix + groupId`;
  return withFailureCause(new UnusableConsumer(text), "misconfigured");
}

interface Group {
  readonly members: readonly { readonly memberId: string; readonly memberMetadata: Uint8Array }[];
}

/** The group of a `kafkajs` consumer. Undefined if the cluster does not say, or a wrapper hides the method. */
export async function describeGroup(consumer: object): Promise<Group | undefined> {
  return await (consumer as { describeGroup?(): Promise<Group> }).describeGroup?.().catch(() => undefined);
}

/** The topics that a group's members subscribe to. */
export function subscribedTopics(group: Group | undefined): string[] {
  return group?.members.flatMap(({ memberMetadata }) => topicsIn(Buffer.from(memberMetadata))) ?? [];
}

/** Reads a subscription of Kafka's consumer protocol: a version, and a list of topics. It is empty during a rebalance. */
function topicsIn(metadata: Buffer): string[] {
  if (metadata.length === 0) return [];
  let offset = 6;
  return Array.from({ length: metadata.readInt32BE(2) }, () => {
    const start = offset + 2;
    offset = start + metadata.readInt16BE(offset);
    return metadata.toString("utf8", start, offset);
  });
}

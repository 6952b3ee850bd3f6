import { coreOf, type Outbox, type OutboxSetup } from "../../core.ts";
import { type BlockingMessageRecord, messageQueries } from "./queries.ts";
import { dateOf, type Instant } from "../../util/instant.ts";
import { maskMessageKey } from "../inspect/masks.ts";
import { shownError } from "../shared/shown_error.ts";
import { advanceKey } from "./advance_key.ts";
import { changeAll, filterOf, type MessageSelection } from "./message_selection.ts";

/** Options of {@linkcode unblockMessages}. */
export interface UnblockMessagesOptions
  extends Omit<MessageSelection, "topic" | "error" | "fingerprint" | "since" | "until"> {
  /** At most this many; 0 means none. Default: all. */
  readonly limit?: number;
  /** Lists the blocking messages, and changes nothing. */
  readonly dryRun?: boolean;
}

/** A parked message for which later ones of its key wait. */
export interface BlockingMessage {
  /** The consumer's name. */
  readonly consumer: string;
  /** The message's id. */
  readonly messageId: string;
  /** The topic it arrived on. */
  readonly topic: string;
  /** The key that it blocks. If its event has private fields, a mask that the option `key` accepts. */
  readonly key: string;
  /** How many messages wait for it. */
  readonly waiting: number;
  /** `Type: message` of its last failure, or null. */
  readonly error: string | null;
  /** When it arrived, or was replayed. */
  readonly receivedAt: Date;
}

/** What {@linkcode unblockMessages} did. */
export interface UnblockedMessages {
  /** The number of keys that go on, or that would in a dry run. */
  readonly unblocked: number;
  /** The first 100 messages that blocked them. */
  readonly messages: readonly BlockingMessage[];
}

const OPERATION = "unblock messages";
const OPTIONS = ["consumers", "messageIds", "key", "limit", "dryRun", "signal", "onProgress"];
const SHOWN_MESSAGES = 100;

/**
 * Lets the messages that wait behind a parked one go ahead, in their order. The parked message keeps its retries, and
 * so may run after them. A message whose handler is running is not selected.
 *
 * @returns the number of keys unblocked, and the messages that blocked them
 * @throws {TypeError | RangeError} for an unknown option, or one out of range
 * @throws the signal's reason when it aborts
 * @throws the database's error if a query fails
 *
 * @example List the blocked keys, then let one go on
 * ```ts
 * import { type Outbox, unblockMessages } from "@owed/outbox";
 *
 * export async function goOn(outbox: Outbox) {
 *   const { messages } = await unblockMessages(outbox, { consumers: ["crm"], dryRun: true });
 *   for (const { key, waiting, error } of messages) console.log(key, waiting, error);
 *   await unblockMessages(outbox, { consumers: ["crm"], key: "user-17" });
 * }
 * ```
 */
export async function unblockMessages(
  outbox: Outbox,
  options: UnblockMessagesOptions = {},
): Promise<UnblockedMessages> {
  const core = coreOf(outbox, OPERATION);
  const filter = await filterOf(core, options, OPTIONS, OPERATION);
  const firstRows: BlockingMessageRecord[] = [];
  const unblocked = await changeAll<BlockingMessageRecord>(core, filter, options, {
    fetchPage: (next) => core.storage.queries(messageQueries).blocking(next, core.clock.now()),
    onSelected: (rows) => firstRows.push(...rows.slice(0, SHOWN_MESSAGES - firstRows.length)),
    async change(rows) {
      const count = await core.storage.queries(messageQueries).unblock(rows.map(({ id }) => id), core.clock.now());
      for (const row of rows) await advanceKey(core, row);
      return count;
    },
  }, OPERATION);
  return { unblocked, messages: await shown(core, firstRows) };
}

/** Lists a consumer's oldest messages that block a key. */
export async function blockingMessages(
  core: OutboxSetup,
  consumer: string,
  limit: number,
  now: Instant | undefined,
): Promise<BlockingMessage[]> {
  const rows = await core.storage.queries(messageQueries).blocking({ consumers: [consumer], limit }, now);
  return await shown(core, rows);
}

function shown(core: OutboxSetup, rows: readonly BlockingMessageRecord[]): Promise<BlockingMessage[]> {
  return Array.fromAsync(rows, async (row) => {
    const { consumer, messageId, topic, waiting, error, receivedAt } = row;
    const key = (await maskMessageKey(core, row))!;
    return { consumer, messageId, topic, key, waiting, error: shownError(error), receivedAt: dateOf(receivedAt) };
  });
}

import { coreOf, type Outbox } from "../../core.ts";
import { dateOf } from "../../util/instant.ts";
import { type GapRecord, messageQueries } from "./queries.ts";
import { changeAll, filterOf, type MessageSelection, SELECTION } from "./message_selection.ts";
import { maskMessageKey } from "../inspect/masks.ts";

/** Options of {@linkcode reconcileMessages}. */
export interface ReconcileMessagesOptions extends MessageSelection {
  /** At most this many; 0 means none. Default: all. */
  readonly limit?: number;
  /** Lists the gaps, and changes nothing. */
  readonly dryRun?: boolean;
}

/** A message whose external work started but was not recorded as done before its claim lapsed. */
export interface Gap {
  /** The consumer's name. */
  readonly consumer: string;
  /** The message's id. */
  readonly messageId: string;
  /** The topic it arrived on. */
  readonly topic: string;
  /** Its aggregate id, or null. */
  readonly key: string | null;
  /** The worker that claimed it: host and process. */
  readonly claimedBy: string;
  /** When it was claimed. */
  readonly claimedAt: Date;
}

/** What {@linkcode reconcileMessages} did. */
export interface Reconciled {
  /** The number of messages queued for retry, or that would be in a dry run. */
  readonly reconciled: number;
  /** The first 100 gaps. */
  readonly gaps: readonly Gap[];
}

const SHOWN_GAPS = 100;

/**
 * Retries gaps: messages of `site: "outside"` consumers whose process died or lost the database between claiming and
 * recording them. Gaps are never retried automatically, because only the external system knows whether the work was
 * done. Use `dryRun` to list them first.
 *
 * @returns the number queued for retry, and the gaps
 * @throws {TypeError | RangeError} for an unknown option, or one out of range
 * @throws the signal's reason when it aborts
 * @throws the database's error if a query fails
 *
 * @example List gaps, then retry them
 * ```ts
 * import { type Outbox, reconcileMessages } from "@owed/outbox";
 *
 * export async function closeGaps(outbox: Outbox) {
 *   const { gaps } = await reconcileMessages(outbox, { consumers: ["notification"], dryRun: true });
 *   for (const { messageId, key, claimedAt } of gaps) console.log(messageId, key, claimedAt);
 *   const { reconciled } = await reconcileMessages(outbox, { consumers: ["notification"] });
 *   console.log(`${reconciled} messages are tried again`);
 * }
 * ```
 */
export async function reconcileMessages(
  outbox: Outbox,
  options: ReconcileMessagesOptions = {},
): Promise<Reconciled> {
  const core = coreOf(outbox, "reconcile messages");
  const filter = await filterOf(core, options, [...SELECTION, "limit", "dryRun"], "reconcile messages");
  const rows: GapRecord[] = [];
  const reconciled = await changeAll<GapRecord>(core, filter, options, {
    fetchPage: (next) => core.storage.queries(messageQueries).gaps(next, core.clock.now()),
    onSelected: (page) => rows.push(...page.slice(0, SHOWN_GAPS - rows.length)),
    changedAt: ({ claimedAt }) => claimedAt,
    change: (gaps) => core.storage.queries(messageQueries).reconcile(gaps.map(({ id }) => id), core.clock.now()),
  }, "reconcile messages");
  const gaps = await Array.fromAsync(rows, async (row) => shown({ ...row, key: await maskMessageKey(core, row) }));
  return { reconciled, gaps };
}

function shown({ consumer, messageId, topic, key, claimedBy, claimedAt }: GapRecord): Gap {
  return { consumer, messageId, topic, key, claimedBy, claimedAt: dateOf(claimedAt) };
}

import { changeDeadMessages } from "../../operations/messages/dead_messages.ts";
import type { MessageSelection, OnSelected } from "../../operations/messages/message_selection.ts";
import { discardOwedMessages, retryMessages } from "../../operations/messages/owed_messages.ts";
import { reconcileMessages } from "../../operations/messages/reconcile.ts";
import { unblockMessages } from "../../operations/messages/unblock_messages.ts";
import { definedOptions } from "../../util/defined_options.ts";
import { choiceOf, type PageContext, periodOf, required } from "../request.ts";
import type { Action, ActionResult, RunOptions } from "./action.ts";

/** The fields that `messageSelectionOf` reads. */
export const MESSAGE_SELECTORS: readonly string[] = [
  "consumer",
  "message",
  "key",
  "topic",
  "error",
  "fingerprint",
  "since",
  "until",
];

const MAX_SHOWN_MESSAGES = 5;

/** The actions on consumers' stored messages, by page name. */
export const MESSAGE_ACTIONS: Readonly<Record<string, Action>> = {
  retryMessages: {
    verb: "Retry",
    pastTense: "Brought forward",
    noun: "message",
    explanation: "Parked messages become due now, including any that their handler postponed. The attempt counts as " +
      "usual. Messages that wait for an earlier one of their key keep waiting.",
    selectors: MESSAGE_SELECTORS,
    run: async (context, options) => ({ count: await retryMessages(context.outbox, optionsOf(context, options)) }),
  },
  replay: {
    verb: "Requeue",
    pastTense: "Requeued",
    noun: "message",
    explanation: "The consumer retries these dead messages with its current code.",
    selectors: MESSAGE_SELECTORS,
    run: async (context, options) => ({
      count: await changeDeadMessages(context.outbox, "replay", optionsOf(context, options)),
    }),
  },
  reconcile: {
    verb: "Rerun",
    pastTense: "Requeued",
    noun: "message",
    explanation: "These messages are gaps: their work began, but has no recorded outcome. Running them again repeats " +
      "any work that was done, so check the external system first. If the work was done, discard them instead.",
    isDestructive: true,
    selectors: MESSAGE_SELECTORS,
    async run(context, options) {
      const { reconciled, gaps } = await reconcileMessages(context.outbox, optionsOf(context, options));
      return { count: reconciled, messageIds: gaps.slice(0, MAX_SHOWN_MESSAGES).map(({ messageId }) => messageId) };
    },
  },
  unblockMessages: {
    verb: "Unblock",
    pastTense: "Unblocked",
    noun: "key",
    explanation: "The messages that wait go ahead in their order. The one that blocks them is kept, and so may run " +
      "after them. To keep the order, retry it instead.",
    isDestructive: true,
    selectors: ["consumer", "message"],
    async run({ outbox, fields }, options) {
      const selection = { consumers: [required(fields, "consumer")], messageIds: [required(fields, "message")] };
      const { unblocked, messages: [blocker] } = await unblockMessages(outbox, { ...selection, ...options });
      return { count: unblocked, ...blocker && { counts: { "Waiting messages": blocker.waiting } } };
    },
  },
  discard: {
    verb: "Discard",
    pastTense: "Discarded",
    noun: "message",
    explanation: "These dead messages are deleted. This cannot be undone.",
    isDestructive: true,
    selectors: MESSAGE_SELECTORS,
    run: (context, options) =>
      withFirstIds((onSelected) =>
        changeDeadMessages(context.outbox, "discard", optionsOf(context, options), onSelected)
      ),
  },
  discardOwed: {
    verb: "Discard",
    pastTense: "Discarded",
    noun: "message",
    explanation: "These messages are deleted, and get no further attempt. A key that they block goes on without " +
      "them. This cannot be undone.",
    isDestructive: true,
    selectors: [...MESSAGE_SELECTORS, "status"],
    run(context, options) {
      const status = choiceOf(context.fields, "status", { parked: "Parked", waiting: "Waiting", gap: "Gap" });
      const selection = { ...optionsOf(context, options), ...status && { statuses: [status] } };
      return withFirstIds((onSelected) => discardOwedMessages(context.outbox, selection, onSelected));
    },
  },
};

/** The messages that a request's fields select. A list and the actions on all of it read the same fields. */
export function messageSelectionOf(context: PageContext): MessageSelection {
  const { consumer, message, key, topic, error, fingerprint } = context.fields;
  return definedOptions({
    consumers: consumer === undefined ? undefined : [consumer],
    messageIds: message === undefined ? undefined : [message],
    key,
    topic,
    error,
    fingerprint: fingerprint?.toLowerCase(),
    ...periodOf(context),
  });
}

function optionsOf(context: PageContext, options: RunOptions): MessageSelection & RunOptions {
  return { ...messageSelectionOf(context), consumers: [required(context.fields, "consumer")], ...options };
}

/** Runs a change, and names its first messages, so that the preview shows their payloads. */
async function withFirstIds(change: (onSelected: OnSelected) => Promise<number>): Promise<ActionResult> {
  const messageIds: string[] = [];
  const count = await change((rows) => {
    messageIds.push(...rows.slice(0, MAX_SHOWN_MESSAGES - messageIds.length).map(({ messageId }) => messageId));
  });
  return { count, messageIds };
}

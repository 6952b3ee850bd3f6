import { changeDeadMessages } from "../../operations/messages/dead_messages.ts";
import { type PageContext, required } from "../request.ts";
import type { Action, ActionResult, RunOptions } from "./action.ts";

const MESSAGE_SELECTORS = ["consumer", "fingerprint", "message"];
const MAX_SHOWN_MESSAGES = 5;

/** The actions on consumers' stored messages, by page name. */
export const MESSAGE_ACTIONS: Readonly<Record<string, Action>> = {
  replay: {
    verb: "Requeue",
    pastTense: "Requeued",
    noun: "message",
    explanation: "The consumer retries these dead messages with its current code.",
    selectors: MESSAGE_SELECTORS,
    run: (context, options) => changeMessages("replay", context, options),
  },
  discard: {
    verb: "Discard",
    pastTense: "Discarded",
    noun: "message",
    explanation: "These dead messages are deleted. This cannot be undone.",
    isDestructive: true,
    selectors: MESSAGE_SELECTORS,
    run: (context, options) => changeMessages("discard", context, options),
  },
};

async function changeMessages(
  action: "replay" | "discard",
  { outbox, fields }: PageContext,
  options: RunOptions,
): Promise<ActionResult> {
  const { message } = fields;
  const selection = { consumers: [required(fields, "consumer")], ...message && { messageIds: [message] }, ...options };
  const fingerprint = message ? fields.fingerprint : required(fields, "fingerprint");
  const messageIds: string[] = [];
  const count = await changeDeadMessages(outbox, action, selection, fingerprint, (rows) => {
    messageIds.push(...rows.slice(0, MAX_SHOWN_MESSAGES - messageIds.length).map(({ messageId }) => messageId));
  });
  return { count, ...action === "discard" && { messageIds } };
}

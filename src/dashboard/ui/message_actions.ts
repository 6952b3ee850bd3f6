import type { MessageAction } from "../../operations/messages/applicable_actions.ts";
import type { InboxMessage } from "../../storage/contract/inbox.ts";
import { currentUrl, type Fields, type PageContext } from "../request.ts";
import { actionButton, code, type Content, type Html, link } from "./components.ts";

/** The page that previews each action, and its button's labels for one message and for all that match. */
const BUTTONS: Readonly<Record<MessageAction, { page: string; one: string; all?: string }>> = {
  retry: { page: "retryMessages", one: "Retry now", all: "Retry all parked" },
  replay: { page: "replay", one: "Requeue", all: "Requeue all dead" },
  reconcile: { page: "reconcile", one: "Rerun", all: "Rerun all gaps" },
  unblock: { page: "unblockMessages", one: "Unblock" },
  discard: { page: "discard", one: "Discard", all: "Discard all" },
  discardOwed: { page: "discardOwed", one: "Discard", all: "Discard all" },
};

type Named = Pick<InboxMessage, "consumer" | "messageId">;

/** The buttons that act on one message, and then return to the current page. */
export function messageButtons(
  context: PageContext,
  { consumer, messageId }: Named,
  actions: readonly MessageAction[],
): Content {
  const fields = { consumer, message: messageId, back: currentUrl(context) };
  return actions.map((action) => actionButton(context, BUTTONS[action].one, BUTTONS[action].page, fields));
}

/** The buttons that act on all messages of a selection. */
export function bulkButtons(context: PageContext, selection: Fields, actions: readonly MessageAction[]): Content {
  const fields = { ...selection, back: currentUrl(context, { after: undefined }) };
  return actions.map((action) => actionButton(context, BUTTONS[action].all!, BUTTONS[action].page, fields));
}

export function messageLink({ consumer, messageId }: Named, label: Content = code(messageId)): Html {
  return link(label, "message", { id: messageId, consumer });
}

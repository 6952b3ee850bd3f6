// Decides which recovery actions to offer for a message. Each action's own preview still has the last word.
import type { MessageState } from "./inbox_queries.ts";

/** A change that an operator can make to messages. `discard` is for dead ones, and `discardOwed` for the others. */
export type MessageAction = "retry" | "replay" | "reconcile" | "unblock" | "discard" | "discardOwed";

const ACTIONS_BY_STATE: Readonly<Partial<Record<MessageState, readonly MessageAction[]>>> = {
  parked: ["retry", "unblock", "discardOwed"],
  waiting: ["discardOwed"],
  gap: ["reconcile", "unblock", "discardOwed"],
  dead: ["replay", "discard"],
};

/** The actions that suit one message. `blocks` is the number of messages that wait for it. */
export function applicableMessageActions(
  { state, nextAttemptAt, blocks = 0 }: { state: MessageState; nextAttemptAt: Date | null; blocks?: number },
  nowMs: number,
): MessageAction[] {
  const isDue = nextAttemptAt === null || nextAttemptAt.getTime() <= nowMs;
  return (ACTIONS_BY_STATE[state] ?? []).filter((action) =>
    action === "retry" ? !isDue : action !== "unblock" || blocks > 0
  );
}

/** The actions that suit all messages in a state. A key is unblocked on its own, because that gives up its order. */
export function bulkMessageActions(state: MessageState): MessageAction[] {
  return (ACTIONS_BY_STATE[state] ?? []).filter((action) => action !== "unblock");
}

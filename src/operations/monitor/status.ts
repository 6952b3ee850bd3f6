import { coreOf, type Outbox } from "../../core.ts";
import { type OutboxHealth, outboxHealth, type ReceiverHealth } from "./health.ts";
import { type InboxStatus, inboxStatuses } from "./inboxes.ts";
import { listPauses, type Pause } from "../pause.ts";
import { monitorQueries } from "./queries.ts";

/** A receiver's counts, and whether it is failing or paused. */
export interface ReceiverStatus extends ReceiverHealth {
  /** Owed deliveries whose last attempt failed. */
  readonly failing: number;
  readonly paused: boolean;
}

/** What an operator sees first: the health, failing deliveries, pauses and consumers' messages. */
export interface OutboxStatus extends OutboxHealth {
  readonly failing: number;
  readonly receivers: readonly ReceiverStatus[];
  readonly pauses: readonly Pause[];
  /** The consumers with unprocessed messages. Null if the role may not read their tables. */
  readonly consumers: readonly InboxStatus[] | null;
}

/** Reads the status. Its cost grows with the number of owed deliveries. */
export async function outboxStatus(outbox: Outbox): Promise<OutboxStatus> {
  const core = coreOf(outbox, "read the outbox's status");
  const health = await outboxHealth(outbox);
  const failing = await core.storage.queries(monitorQueries).failing();
  const pauses = await listPauses(outbox);
  const receivers = health.receivers.map((one) => ({
    ...one,
    failing: failing.get(one.receiverKey) ?? 0,
    paused: pauses.some(({ receivers }) => receivers.includes(one.receiverKey)),
  }));
  const consumers = await inboxStatuses(core, core.clock.now());
  return { ...health, failing: receivers.reduce((sum, one) => sum + one.failing, 0), receivers, pauses, consumers };
}

import { cancelDeliveries } from "../../operations/cancel/cancel.ts";
import { replayDeliveries } from "../../operations/replay/replay_deliveries.ts";
import { dismissDeliveries } from "../../operations/requeue/dismiss.ts";
import { requeueDead } from "../../operations/requeue/requeue.ts";
import { retryNow, type RetryNowOptions } from "../../operations/requeue/retry.ts";
import { unblockKey } from "../../operations/requeue/unblock.ts";
import { isBlank } from "../../operations/shared/filters.ts";
import { owedCommand } from "../../util/command_line.ts";
import { choiceOf, type Fields, type PageContext, periodOf, RequestError, required } from "../request.ts";
import type { Action, RunOptions } from "./action.ts";

const DELIVERY_SELECTORS = ["receiver", "target", "delivery"];

/**
 * The longest that a rate-limited action may take. It runs in its request, which proxies often end after 30 seconds.
 */
const MAX_PACED_SECONDS = 20;

/** The actions on deliveries, by page name. */
export const DELIVERY_ACTIONS: Readonly<Record<string, Action>> = {
  retry: {
    verb: "Retry",
    pastTense: "Brought forward",
    noun: "delivery",
    explanation: "Deliveries that wait for a retry become due now. Order, limits and pauses still apply.",
    selectors: [...DELIVERY_SELECTORS, "fingerprint", "scheduled"],
    hasRate: true,
    async run({ outbox, fields }, options) {
      const includeScheduled = fields.scheduled === "1";
      return { count: (await retryNow(outbox, { ...pacedOptions(fields, options), includeScheduled })).retried };
    },
  },
  requeue: {
    verb: "Requeue",
    pastTense: "Requeued",
    noun: "delivery",
    explanation:
      "Dead deliveries become due now, with their attempts reset. A paused receiver holds them until resumed.",
    hasRate: true,
    selectors: [...DELIVERY_SELECTORS, "fingerprint"],
    async run({ outbox, fields }, options) {
      return { count: (await requeueDead(outbox, pacedOptions(fields, options))).requeued };
    },
  },
  cancel: {
    verb: "Cancel",
    pastTense: "Cancelled",
    noun: "delivery",
    explanation: "Owed, dead and orphaned deliveries will not run unless they are restored. An attempt that is " +
      "running may still succeed.",
    isDestructive: true,
    reason: "required",
    selectors: DELIVERY_SELECTORS,
    async run(context, options) {
      const { outbox, fields } = context;
      if (fields.fingerprint) throw new RequestError(400, "Deliveries cannot be cancelled by fingerprint.");
      const reason = reasonOf(context, options);
      return { count: (await cancelDeliveries(outbox, { ...deliveriesOf(fields), reason, ...options })).cancelled };
    },
  },
  dismiss: {
    verb: "Dismiss",
    pastTense: "Dismissed",
    noun: "delivery",
    explanation: "Dead and orphaned deliveries are cancelled, so alerts and requeues leave them out. They keep their " +
      "errors, and can be restored until their event is pruned. A key that they block continues without them.",
    isDestructive: true,
    reason: "required",
    offersRestore: true,
    selectors: [...DELIVERY_SELECTORS, "status", "fingerprint"],
    async run(context, options) {
      const { outbox, fields } = context;
      const status = choiceOf(fields, "status", { dead: "Dead", orphaned: "Orphaned" });
      const { fingerprint } = fields;
      const selected = { ...deliveriesOf(fields), ...status && { status }, ...fingerprint && { fingerprint } };
      const { dismissed } = await dismissDeliveries(outbox, {
        ...selected,
        reason: reasonOf(context, options),
        ...options,
      });
      return { count: dismissed };
    },
  },
  restore: {
    verb: "Restore",
    pastTense: "Restored",
    noun: "delivery",
    explanation:
      "Cancelled deliveries are owed again, unless their event was erased or deleted. Scheduled ones keep their time.",
    selectors: [...DELIVERY_SELECTORS, "fingerprint", "since"],
    async run(context, options) {
      const { outbox, fields } = context;
      const { fingerprint } = fields;
      const { since } = periodOf(context);
      const selected = {
        ...deliveriesOf(fields),
        ...fingerprint !== undefined && { fingerprint },
        ...since && { since },
      };
      return { count: (await replayDeliveries(outbox, { ...selected, status: "cancelled", ...options })).reopened };
    },
  },
  replayDeliveries: {
    verb: "Replay",
    pastTense: "Replayed",
    noun: "delivery",
    explanation: "Deliveries that have ended are owed again. One that succeeded repeats its work.",
    selectors: DELIVERY_SELECTORS,
    async run({ outbox, fields }, options) {
      if (fields.fingerprint) throw new RequestError(400, "Deliveries cannot be replayed by fingerprint.");
      return { count: (await replayDeliveries(outbox, { ...deliveriesOf(fields), ...options })).reopened };
    },
  },
  unblock: {
    verb: "Unblock and skip",
    pastTense: "Skipped",
    noun: "dead delivery",
    explanation: "The key's later deliveries run without the dead ones. To keep the order, requeue instead.",
    isDestructive: true,
    selectors: ["receiver", "key"],
    async run({ outbox, fields }, { limit: _, ...options }) {
      const { passed } = await unblockKey(outbox, required(fields, "receiver"), required(fields, "key"), options);
      return { count: passed };
    },
  },
};

function deliveriesOf({ receiver, target, delivery }: Fields): {
  deliveryIds?: string[];
  receivers?: string[];
  target?: string;
} {
  if (!receiver && !delivery) throw new RequestError(400, "Select at least one delivery, or name a receiver.");
  return {
    ...receiver && { receivers: [receiver] },
    ...target && { target },
    ...delivery && { deliveryIds: delivery.split(",") },
  };
}

/** The selection and rate of an action that makes deliveries due. */
function pacedOptions(fields: Fields, options: RunOptions): RetryNowOptions {
  const { fingerprint } = fields;
  const selected = { ...deliveriesOf(fields), ...fingerprint && { fingerprint }, ...options };
  const text = fields.rate?.trim();
  if (!text || options.dryRun) return selected;
  const rate = Number(text.replace(/(?<=\d),(?=\d{3}\b)|\s*\/\s*s$/g, ""));
  if (!Number.isInteger(rate) || rate < 1) {
    throw new RequestError(400, `"${text}" is not a rate. Enter a whole number, such as 50.`, "rate");
  }
  const slowest = Math.ceil(options.limit! / MAX_PACED_SECONDS);
  if (rate >= slowest) return { ...selected, rate };
  const command = owedCommand(
    fields.page!,
    ["--receiver", fields.receiver || undefined],
    ["--target", selected.target],
    ...(selected.deliveryIds ?? []).map((id) => ["--delivery-id", id] as const),
    ["--fingerprint", fingerprint || undefined],
    ...fields.scheduled === "1" ? ["--include-scheduled"] : [],
    ["--rate", rate],
  );
  const message = `At this rate the request would take over ${MAX_PACED_SECONDS} seconds. Enter at least ${slowest}, ` +
    `or run "${command}".`;
  throw new RequestError(400, message, "rate");
}

/** The reason to store with a cancelled delivery, including who gave it. */
function reasonOf({ fields, actor }: PageContext, { dryRun }: RunOptions): string {
  if (dryRun) return "preview";
  if (isBlank(fields.reason ?? "")) throw new RequestError(400, "Enter a reason.", "reason");
  return `${fields.reason!.trim()} (${actor})`;
}

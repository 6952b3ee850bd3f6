// The changes that an operator can make in the dashboard. A GET request previews an action with a dry run
// (`pages/confirm.ts`), and the form's POST performs it.

import { cancelDeliveries } from "../operations/cancel/cancel.ts";
import { changeDeadMessages } from "../operations/messages/dead_messages.ts";
import { dismissDeliveries } from "../operations/requeue/dismiss.ts";
import { erase } from "../operations/erase/erase.ts";
import { pause, type PauseOptions, type PauseTarget, resume } from "../operations/pause.ts";
import { Preview, type PreviewOptions } from "../operations/shared/preview.ts";
import { replayDeliveries } from "../operations/replay/replay_deliveries.ts";
import { requeueDead } from "../operations/requeue/requeue.ts";
import { retryNow, type RetryNowOptions } from "../operations/requeue/retry.ts";
import { unblockKey } from "../operations/requeue/unblock.ts";
import { errorType, logger } from "../util/log.ts";
import {
  choiceOf,
  type Fields,
  href,
  type PageContext,
  periodOf,
  RequestError,
  required,
  withUserInput,
} from "./request.ts";
import { owedCommand } from "../util/command_line.ts";

const log = logger(["dashboard"]);

const DELIVERY_SELECTORS = ["receiver", "target", "delivery"];
const MESSAGE_SELECTORS = ["consumer", "fingerprint", "message"];

/**
 * The longest that a rate-limited action may take. It runs in its request, which proxies often end after 30 seconds.
 */
const MAX_PACED_SECONDS = 20;
const MAX_SHOWN_MESSAGES = 5;

/** The fields that an operator types into a confirmation form, all unset. */
export const INPUTS: Fields = { reason: undefined, minutes: undefined, rate: undefined };

type RunOptions = PreviewOptions & { readonly limit?: number };

/** What an action changed, or would change. All but `count` and `causedEventIds` is for its preview. */
export interface ActionResult {
  readonly count: number;
  /** Further counts by label. */
  readonly counts?: Readonly<Record<string, number>>;
  /** The first messages affected, whose payloads are shown. */
  readonly messageIds?: readonly string[];
  /** Copies of the data that an erasure leaves. */
  readonly unreachable?: readonly string[];
  /** The caused events that an erasure leaves. */
  readonly causedEventIds?: readonly string[];
}

/** A change that an operator previews and then confirms. */
export interface Action {
  readonly verb: string;
  readonly pastTense: string;
  /** What `run` counts, in the singular. */
  readonly noun: string;
  readonly explanation: string;
  readonly isDestructive?: boolean;
  readonly reason?: "required" | "optional";
  readonly hasDuration?: boolean;
  readonly hasRate?: boolean;
  /** Whether its result offers to restore the deliveries. */
  readonly offersRestore?: boolean;
  /** The fields that select its rows. Its preview and log entry show no others. */
  readonly selectors: readonly string[];
  /** A bulk change passes `options` to its operation. */
  run(context: PageContext, options: RunOptions): Promise<ActionResult>;
}

/** The actions by page name. */
export const ACTIONS: Readonly<Record<string, Action>> = {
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
  pause: {
    verb: "Pause",
    pastTense: "Paused",
    noun: "receiver",
    explanation: "Running deliveries finish. The rest wait without spending attempts, and events are still recorded.",
    reason: "optional",
    hasDuration: true,
    selectors: ["receiver", "lane"],
    async run(context, options) {
      const { receivers } = await pause(context.outbox, receiverOrLane(context.fields), pauseOptions(context, options));
      return { count: receivers.length };
    },
  },
  resume: {
    verb: "Resume",
    pastTense: "Resumed",
    noun: "receiver",
    explanation: "Relays start on the backlog, unless another pause also covers it.",
    selectors: ["receiver", "lane"],
    async run({ outbox, fields }, { dryRun = false }) {
      return { count: (await resume(outbox, receiverOrLane(fields), { dryRun })).resumed?.receivers.length ?? 0 };
    },
  },
  pauseTarget: {
    verb: "Pause",
    pastTense: "Paused",
    noun: "target",
    explanation: "Its running deliveries finish, and the rest wait without spending attempts. Other targets continue.",
    reason: "optional",
    hasDuration: true,
    selectors: ["receiver", "target"],
    async run(context, options) {
      const { owed } = await pause(context.outbox, targetOf(context.fields), pauseOptions(context, options));
      return { count: 1, counts: { Owed: owed } };
    },
  },
  resumeTarget: {
    verb: "Resume",
    pastTense: "Resumed",
    noun: "target",
    explanation: "Relays start on the target's backlog, unless its receiver or lane is also paused.",
    selectors: ["receiver", "target"],
    async run({ outbox, fields }, { dryRun = false }) {
      return { count: (await resume(outbox, targetOf(fields), { dryRun })).resumed ? 1 : 0 };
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
  erase: {
    verb: "Erase",
    pastTense: "Erased",
    noun: "record",
    explanation: "Payloads, attribution, error text and stored messages are removed, and owed deliveries are " +
      "cancelled. This cannot be undone.",
    isDestructive: true,
    selectors: ["event", "key", "actor", "caused"],
    run: eraseSubject,
  },
};

/** Runs and logs a confirmed action. Returns its result, and the URL of the page that it changed. */
export async function perform(
  name: string,
  action: Action,
  context: PageContext,
): Promise<ActionResult & { readonly url: string }> {
  const { actor, fields, core } = context;
  // Row ids repeat among outboxes, so a preview from another one would select unrelated rows.
  if ((fields.previewedIn ?? core.name) !== core.name) {
    throw new RequestError(403, "This was previewed in another outbox. Preview the action again.");
  }
  const limit = Number(required(fields, "count"));
  const selection = { ...selectionOf(action, fields) };
  // The log must not keep what is being erased.
  for (const field of name === "erase" ? ["key", "actor"] : []) if (field in selection) selection[field] = "[erased]";
  const entry = { actor, action: name, selection, reason: action.reason && fields.reason };
  try {
    // A script that posts without a preview is limited by its count alone.
    const preview = await withUserInput(() => fields.preview ? Preview.decode(fields.preview) : undefined);
    const result = await withUserInput(() => action.run(context, { ...preview?.options, limit }));
    const { count } = result;
    const skipped = name === "erase" ? 0 : Math.min(preview?.size ?? 0, limit) - count;
    log.info("{actor} ran {action} on {selection}: {count} affected", { ...entry, count });
    const url = returnUrl(context, {
      done: name,
      count: String(count),
      ...skipped > 0 && { skipped: String(skipped) },
      // The time leaves out the deliveries of the same group that were cancelled earlier.
      ...action.offersRestore && count > 0 &&
        { restore: href("restore", { ...selection, since: new Date(context.nowMs).toISOString() }) },
    });
    return { ...result, url };
  } catch (error) {
    // Earlier batches may have committed.
    log.warn("{actor} ran {action} on {selection}: failed with {error}", { ...entry, error: errorType(error) });
    throw error;
  }
}

/** The fields that select what an action changes. */
export function selectionOf({ selectors }: Action, fields: Fields): Fields {
  return Object.fromEntries(Object.entries(fields).filter(([name]) => selectors.includes(name)));
}

/** The page that shows what an action changes. */
export function returnUrl({ core, fields }: PageContext, result: Fields = {}): string {
  const { back, event, receiver, consumer } = fields;
  // Re-encoded as a query, so that it cannot lead off the dashboard.
  if (back !== undefined) {
    return `?${new URLSearchParams([...new URLSearchParams(back), ...Object.entries(result)] as [string, string][])}`;
  }
  if (event !== undefined) return href("event", { id: event, ...result });
  // An undeclared receiver's page disappears with its backlog.
  if (receiver && core.registry.durableKeys.includes(receiver)) return href("receiver", { key: receiver, ...result });
  return href(consumer === undefined ? "overview" : "failures", result);
}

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
  if (!fields.reason) throw new RequestError(400, "Enter a reason.", "reason");
  return `${fields.reason} (${actor})`;
}

function pauseOptions(
  { fields: { reason, minutes }, actor }: PageContext,
  { dryRun = false }: RunOptions,
): PauseOptions {
  return { actor, reason, for: minutes === undefined ? undefined : { minutes: Number(minutes) }, dryRun };
}

function receiverOrLane(fields: Fields): PauseTarget {
  if (fields.target) throw new RequestError(400, "This action applies to a whole receiver or lane, not to a target.");
  return fields.lane === undefined ? { receiver: required(fields, "receiver") } : { lane: fields.lane };
}

function targetOf(fields: Fields): PauseTarget {
  return { receiver: required(fields, "receiver"), target: required(fields, "target") };
}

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

async function eraseSubject(
  { outbox, fields }: PageContext,
  { limit: _, ...options }: RunOptions,
): Promise<ActionResult> {
  const { event, key, actor } = fields;
  if ([event, key, actor].filter(Boolean).length !== 1) throw new RequestError(400, "Fill in exactly one field.");
  // A count alone cannot limit an erasure.
  if (!options.dryRun) required(fields, "preview");
  const subject = event ? { eventIds: [event.toLowerCase()] } : key ? { key } : { actor: actor! };
  const erased = await erase(outbox, { ...subject, includeCaused: fields.caused === "1", ...options });
  const { events, deliveries, cancelled, running, messages, unreachable, causedEventIds } = erased;
  return {
    count: events + deliveries + messages,
    counts: {
      Events: events,
      Deliveries: deliveries,
      "Stored messages": messages,
      "Deliveries to be cancelled": cancelled,
      ...running > 0 && { "In use; erase again later": running },
    },
    unreachable,
    causedEventIds,
  };
}

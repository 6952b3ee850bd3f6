import { cancelDeliveries } from "../operations/cancel.ts";
import { changeDeadMessages } from "../operations/dead_messages.ts";
import { pause, type PauseTarget, resume } from "../operations/pause.ts";
import { Preview, type PreviewOptions } from "../operations/preview.ts";
import { requeueDead } from "../operations/requeue.ts";
import { unblockKey } from "../operations/unblock.ts";
import { errorType, logger } from "../util/log.ts";
import { type Fields, href, type PageContext, RequestError, required, withUserInput } from "./request.ts";
import { plural } from "./ui/format.ts";

const log = logger(["dashboard"]);

const SELECTORS = ["receiver", "target", "lane", "consumer", "fingerprint", "delivery", "key"];

type RunOptions = PreviewOptions & { readonly limit?: number };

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
  /** Returns the number affected. A bulk change passes `options` to its operation. */
  run(context: PageContext, options: RunOptions): Promise<number>;
}

/** The actions by page name. */
export const ACTIONS: Readonly<Record<string, Action>> = {
  requeue: {
    verb: "Requeue",
    pastTense: "Requeued",
    noun: "delivery",
    explanation:
      "Dead deliveries become due now, with their attempts reset. A paused receiver holds them until resumed.",
    async run({ outbox, fields }, options) {
      const { fingerprint } = fields;
      return (await requeueDead(outbox, { ...deliveriesOf(fields), ...fingerprint && { fingerprint }, ...options }))
        .requeued;
    },
  },
  cancel: {
    verb: "Cancel",
    pastTense: "Cancelled",
    noun: "delivery",
    explanation:
      "Waiting, retrying and scheduled deliveries will not run unless their events are replayed. Running ones are skipped.",
    isDestructive: true,
    reason: "required",
    async run({ outbox, fields, actor }, options) {
      if (fields.fingerprint) throw new RequestError(400, "Deliveries cannot be cancelled by fingerprint.");
      const reason = options.dryRun ? "preview" : `${required(fields, "reason")} (${actor})`;
      return (await cancelDeliveries(outbox, { ...deliveriesOf(fields), reason, ...options })).cancelled;
    },
  },
  pause: {
    verb: "Pause",
    pastTense: "Paused",
    noun: "receiver",
    explanation: "Running deliveries finish. The rest wait without spending attempts, and events are still recorded.",
    reason: "optional",
    hasDuration: true,
    async run({ outbox, fields, actor }, { dryRun = false }) {
      const { reason, minutes } = fields;
      const length = minutes === undefined ? undefined : { minutes: Number(minutes) };
      return (await pause(outbox, targetOf(fields), { actor, reason, for: length, dryRun })).receivers.length;
    },
  },
  resume: {
    verb: "Resume",
    pastTense: "Resumed",
    noun: "receiver",
    explanation: "Relays start on the backlog, unless another pause also covers it.",
    async run({ outbox, fields }, { dryRun = false }) {
      return (await resume(outbox, targetOf(fields), { dryRun })).resumed?.receivers.length ?? 0;
    },
  },
  resumeTarget: {
    verb: "Resume",
    pastTense: "Resumed",
    noun: "target",
    explanation: "Relays start on the target's backlog, unless its receiver or lane is also paused.",
    async run({ outbox, fields }, { dryRun = false }) {
      const target = { receiver: required(fields, "receiver"), target: required(fields, "target") };
      return (await resume(outbox, target, { dryRun })).resumed ? 1 : 0;
    },
  },
  unblock: {
    verb: "Unblock and skip",
    pastTense: "Skipped",
    noun: "dead delivery",
    explanation: "The key's later deliveries run without the dead ones. To keep the order, requeue instead.",
    isDestructive: true,
    async run({ outbox, fields }, { limit: _, ...options }) {
      return (await unblockKey(outbox, required(fields, "receiver"), required(fields, "key"), options)).passed;
    },
  },
  replay: {
    verb: "Requeue",
    pastTense: "Requeued",
    noun: "message",
    explanation: "The consumer retries these dead messages with its current code.",
    run: (context, options) => changeMessages("replay", context, options),
  },
  discard: {
    verb: "Discard",
    pastTense: "Discarded",
    noun: "message",
    explanation: "These dead messages are deleted. This cannot be undone.",
    isDestructive: true,
    run: (context, options) => changeMessages("discard", context, options),
  },
};

/** Runs and logs a confirmed action. Returns the URL that shows the result. */
export async function perform(name: string, action: Action, context: PageContext): Promise<string> {
  const { actor, fields } = context;
  const limit = Number(required(fields, "count"));
  const entry = { actor, action: name, selection: selectionOf(fields), reason: fields.reason };
  try {
    // A script that posts without a preview is limited by its count alone.
    const preview = await withUserInput(() => fields.preview ? Preview.decode(fields.preview) : undefined);
    const count = await withUserInput(() => action.run(context, { ...preview?.options, limit }));
    const skipped = Math.min(preview?.size ?? 0, limit) - count;
    log.info("{actor} ran {action} on {selection}: {count} affected", { ...entry, count });
    return returnUrl(context, { done: name, count: String(count), ...skipped > 0 && { skipped: String(skipped) } });
  } catch (error) {
    // Earlier batches may have committed.
    log.warn("{actor} ran {action} on {selection}: failed with {error}", { ...entry, error: errorType(error) });
    throw error;
  }
}

/** The fields that select what an action changes. */
export function selectionOf(fields: Fields): Fields {
  return Object.fromEntries(Object.entries(fields).filter(([name]) => SELECTORS.includes(name)));
}

/** The page that shows what an action changes. */
export function returnUrl({ core, fields }: PageContext, result: Fields = {}): string {
  const { event, receiver, consumer } = fields;
  if (event !== undefined) return href("event", { id: event, ...result });
  // An undeclared receiver's page disappears with its backlog.
  if (receiver && core.registry.durableKeys.includes(receiver)) return href("receiver", { key: receiver, ...result });
  return href(consumer === undefined ? "overview" : "failures", result);
}

/** Describes the action that redirected here. Takes no free text from the URL. */
export function noticeOf({ done = "", count = "", skipped = "" }: Fields): string | undefined {
  if (!Object.hasOwn(ACTIONS, done) || !/^\d+$/.test(count)) return undefined;
  const { pastTense, noun } = ACTIONS[done]!;
  const rest = /^\d+$/.test(skipped) ? ` ${plural(Number(skipped), noun)} had already changed since the preview.` : "";
  return `${pastTense} ${plural(Number(count), noun)}.${rest}`;
}

function deliveriesOf(fields: Fields): { deliveryIds?: string[]; receivers: string[]; target?: string } {
  const { target, delivery } = fields;
  return {
    receivers: [required(fields, "receiver")],
    ...target && { target },
    ...delivery && { deliveryIds: [delivery] },
  };
}

function targetOf(fields: Fields): PauseTarget {
  if (fields.target) throw new RequestError(400, "This action applies to a whole receiver or lane, not to a target.");
  return fields.lane === undefined ? { receiver: required(fields, "receiver") } : { lane: fields.lane };
}

function changeMessages(action: "replay" | "discard", context: PageContext, options: RunOptions): Promise<number> {
  const { outbox, fields } = context;
  const consumers = [required(fields, "consumer")];
  return changeDeadMessages(outbox, action, { consumers, ...options }, required(fields, "fingerprint"));
}

import { isDeepStrictEqual } from "node:util";
import { type FailedAttempt, formatErrorDetail, type ShownMessage } from "../operations/inspect/attempt_history.ts";
import type { EventSummary, ShownDelivery, ShownEvent } from "../operations/inspect/show.ts";
import { foldStack } from "../operations/inspect/stack_frames.ts";
import { formatAge } from "../util/duration.ts";
import { escapedLines } from "../util/escape.ts";
import { excerptOf } from "./event_excerpt.ts";
import { pluralize } from "./output.ts";
import { wrapLine } from "./table.ts";
import { isInTaskQueue } from "../operations/inspect/queued_tasks.ts";
import { shellWord } from "../util/command_line.ts";
import { requote } from "../util/requote.ts";

interface Entry {
  readonly at: Date;
  readonly text: string;
  /** Lines below the text, such as an error. */
  readonly details?: readonly string[];
}

/** Options of {@linkcode formatTimeline}. */
export interface FormatTimelineOptions {
  /** The reference time for ages. Default: now. */
  readonly now?: Date;
  /** Line width in columns. Default: unlimited. */
  readonly width?: number | undefined;
  /** The delivery that was asked for. The others are summarised. */
  readonly deliveryId?: string | undefined;
}

/** Formats an event's metadata, followed by its history and upcoming attempts. */
export function formatTimeline(
  whole: ShownEvent,
  { now = new Date(), width, deliveryId }: FormatTimelineOptions = {},
): string[] {
  const { event, summary } = excerptOf(whole, deliveryId);
  const entries = [
    ...event.cause === null ? [] : [{ at: event.cause.occurredAt, text: `caused by ${summaryOf(event.cause)}` }],
    { at: event.occurredAt, text: `${shellWord(event.name)} happened` },
    ...event.deliveries.flatMap((delivery) => entriesOf(delivery, now)),
    ...event.caused.map((effect) => ({ at: effect.occurredAt, text: `caused ${summaryOf(effect)}` })),
  ];
  // The sort is stable, so simultaneous entries keep their order.
  const sorted = entries.toSorted((a, b) => a.at.getTime() - b.at.getTime());
  const lines = linesOf(sorted, width);
  if (event.isErased) lines.push("erased: its payload and attribution were removed");
  if (event.causedMore) lines.push("and caused more events than are listed");
  if (event.deliveries.length === 0) lines.push("nothing was owed for it");
  if (summary.length > 0) lines.push("", ...summary);
  return [...headOf(event, deliveryId, width), "", ...lines, ...payloadOf(event)];
}

/** Formats a consumed message's state and failed attempts. */
export function formatMessageTimeline(message: ShownMessage, width?: number): string[] {
  const { consumer, messageId, topic, state, attempts, lastError, failures, waiting, nextAttemptAt, blocks } = message;
  const behind = waiting?.behind === undefined ? "" : ` (message ${shellWord(waiting.behind)})`;
  const next = nextAttemptAt ? [{ at: nextAttemptAt, text: `${shellWord(consumer)} next attempt is due` }] : [];
  return [
    `${shellWord(consumer)}: message ${shellWord(messageId)} of ${topic} is ${state === "gap" ? "a gap" : state} (${
      pluralize(attempts, "attempt", "attempts")
    })`,
    ...lastError === null || state === "processed" ? [] : escapedLines(lastError).map((line) => `  ${line}`),
    ...waiting ? [`  waiting: ${waiting.message}${behind}`] : [],
    ...blocks > 0 ? [`  it blocks ${pluralize(blocks, "later message", "later messages")} of its key`] : [],
    ...linesOf([...failureEntries(shellWord(consumer), failures), ...next], width),
    ...payloadOf(message),
  ];
}

function linesOf(entries: readonly Entry[], width: number | undefined): string[] {
  return entries.flatMap(({ at, text, details = [] }) => {
    // Stack frames are not wrapped, so that their paths can be copied.
    return [`${stampOf(at)}  ${text}`, ...details.map((line) => " ".repeat(MARGIN) + line)]
      .flatMap((line) => /^\s+at /.test(line) ? line : wrapLine(line, MARGIN, width));
  });
}

function failureEntries(who: string, failures: readonly FailedAttempt[]): Entry[] {
  const details = failures.map(({ error }) =>
    foldStack(formatErrorDetail(error)).flatMap(({ lines, summary }) => summary ?? lines)
  );
  return failures.map(({ sequence, attempt, outcome, at, durationMs, worker }, index) => {
    const dropped = sequence - (failures[index - 1]?.sequence ?? 0) - 1;
    const what = `attempt ${attempt} ${outcome === "deferred" ? "deferred" : "failed"} after ${durationMs} ms`;
    const note = dropped > 0 ? ` (${dropped} before it not kept)` : "";
    const text = `${who} ${what} on ${worker}${note}`;
    const isRepeat = isDeepStrictEqual(details[index], details[index - 1]);
    return isRepeat ? { at, text: `${text}, with the same error` } : { at, text, details: details[index]! };
  });
}

function headOf(event: ShownEvent, deliveryId: string | undefined, width: number | undefined): string[] {
  const { id, name, version, key, topic, actor, actorLabel, correlationId, causationId, cause } = event;
  const facts: (readonly [string, string | null])[] = [
    ["delivery", deliveryId ?? null],
    ["event", id],
    ["name", `${shellWord(name)}, version ${version}`],
    ["key", key && shellWord(key)],
    ["topic", topic],
    ["actor", actor && `${shellWord(actor)}${actorLabel === null ? "" : ` (${actorLabel})`}`],
    ["correlation", correlationId && shellWord(correlationId)],
    // A cause that still exists appears in the timeline instead.
    ["cause", cause === null && causationId !== null ? `${causationId}, which was not found` : null],
  ];
  const present = facts.filter(([, value]) => value !== null);
  const margin = Math.max(...present.map(([fact]) => fact.length)) + 2;
  return present.flatMap(([fact, value]) => wrapLine(`${fact.padEnd(margin)}${value}`, margin, width));
}

function entriesOf(delivery: ShownDelivery, now: Date): Entry[] {
  const { status, target, owedSince, claimedAt, claimedBy, completedAt, attempts, maxAttempts, lastError } = delivery;
  const who = `${shellWord(delivery.receiverKey)}${target === "" ? "" : ` [${shellWord(target)}]`}`;
  const entries: Entry[] = [{ at: owedSince, text: `${who} owed` }];
  if (claimedAt !== null && status !== "claimed") {
    entries.push({ at: claimedAt, text: `${who} claimed by ${claimedBy}` });
  }
  entries.push(...failureEntries(who, delivery.failures ?? []));
  const of = `${attempts} of ${maxAttempts} ${maxAttempts === 1 ? "attempt" : "attempts"}`;
  const spent = `${of}${delivery.lapses > 0 ? `, ${delivery.lapses} lapsed` : ""}`;
  const details = lastError === null || status === "succeeded" ? [] : escapedLines(lastError);
  if (completedAt !== null) return [...entries, { at: completedAt, text: `${who} ${status} (${spent})`, details }];
  if (status === "claimed") {
    if (isInTaskQueue(delivery)) details.push("waiting: enqueued, and no task worker has taken it yet");
    const age = formatAge((now.getTime() - claimedAt!.getTime()) / 1000);
    return [...entries, { at: claimedAt!, text: `${who} claimed for ${age} by ${claimedBy} (${spent})`, details }];
  }
  // The last entry of an owed delivery is its next attempt.
  const what = status === "failed" ? "failed and awaits a retry" : status;
  const why = delivery.waiting ? [`waiting: ${requote(delivery.waiting.message)}`] : [];
  return [...entries, {
    at: delivery.availableAt,
    text: `${who} ${what}, ${whenText(delivery, now)} (${spent})`,
    details: [...details, ...why],
  }];
}

function whenText({ availableAt }: ShownDelivery, now: Date): string {
  const seconds = (availableAt.getTime() - now.getTime()) / 1000;
  return seconds > 0 ? `due in ${formatAge(seconds)}` : `due for ${formatAge(-seconds)}`;
}

function payloadOf({ payload }: ShownEvent | ShownMessage): string[] {
  if (payload === undefined) return [];
  if ("withheld" in payload) return ["", `The payload is withheld: ${payload.withheld}.`];
  return ["", ...JSON.stringify(payload.value, null, 2).split("\n")];
}

function summaryOf({ name, id }: EventSummary): string {
  return `${shellWord(name)} ${id}`;
}

function stampOf(at: Date): string {
  return at.toISOString().replace("T", " ");
}

/** The column where an entry's text starts. */
const MARGIN = stampOf(new Date(0)).length + 2;

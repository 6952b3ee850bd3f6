import { object } from "@optique/core/constructs";
import { message } from "@optique/core/message";
import type { InferValue } from "@optique/core/parser";
import { type OutboxStatus, outboxStatus, type ReceiverStatus } from "../../operations/monitor/status.ts";
import { MAX_LISTED_KEYS } from "../../operations/monitor/health.ts";
import type { InboxStatus } from "../../operations/monitor/inboxes.ts";
import { describePause } from "../../operations/pause.ts";
import { appArgument, jsonOption } from "../options.ts";
import { type Command, defineCommand, exampleFooter } from "../command.ts";
import { reportOnEach } from "../each_outbox.ts";
import { requireMigrated } from "../open_app.ts";
import { formatTable } from "../table.ts";
import { formatAge } from "../../util/duration.ts";
import { owedCommand, shellWord } from "../../util/command_line.ts";
import { requote } from "../../util/requote.ts";

const parser = object({
  app: appArgument(),
  json: jsonOption(),
});

/** `owed status [APP]`. */
export const status: Command = defineCommand("status", parser, {
  brief: message`Show what is owed, failed, paused and dead, by receiver and consumer.`,
  description: message`Counts deliveries that are owed (due or running), failed (to be retried; "failing" in JSON), \
scheduled, claimed (under a live lease), \
lapsed (lease expired), dead (out of attempts) and orphaned (receiver not registered). Also shows pauses, blocked ordering \
keys, the age of the oldest owed delivery, and consumers' unprocessed messages. Prints a table on a terminal, JSON otherwise.`,
  footer: exampleFooter(
    ["owed status ./shop/outbox.ts", "a table"],
    ["owed status ./shop/outbox.ts | jq .oldestOwedAgeSeconds", "a number to alert on"],
    ["owed status ./outboxes.ts --outbox eu", "one of several outboxes"],
  ),
}, execute);

function execute({ app, json }: InferValue<typeof parser>): Promise<number> {
  return reportOnEach({ app, fallback: "tables" }, json, async (opened) => {
    await requireMigrated(opened);
    const health = await outboxStatus(opened.outbox);
    const now = Date.now();
    return { document: documentOf(health, now, opened.kind !== "tables"), text: (width) => textOf(health, now, width) };
  });
}

/** The field that each column shows. */
const COUNTS = {
  owed: "owed",
  failed: "failing",
  scheduled: "scheduled",
  claimed: "claimed",
  lapsed: "lapsed",
  dead: "dead",
  orphaned: "orphaned",
} as const;

type Totals = Omit<OutboxStatus, "receivers" | "pauses" | "consumers">;

/** Blocked keys are null without an application, since only the declarations say which receivers block. */
function documentOf({ receivers, ...all }: OutboxStatus, now: number, declared: boolean): object {
  const withAge = <Health extends Totals>(health: Health) => ({
    ...health,
    blockedKeys: declared ? health.blockedKeys : null,
    oldestOwedAgeSeconds: ageIn(health, now),
  });
  const withKeys = (one: ReceiverStatus) => ({
    ...withAge(one),
    firstBlockedKeys: declared ? one.firstBlockedKeys : null,
  });
  return { ...withAge(all), receivers: receivers.map(withKeys) };
}

/** The status of the receivers, and then of the consumers. */
export function textOf(status: OutboxStatus, now: number, width?: number): string[] {
  const consumers = consumersText(status.consumers, width);
  if (consumers.length === 0) return receiversText(status, now, width);
  const hasReceivers = status.receivers.length + status.pauses.length > 0;
  return [...hasReceivers ? receiversText(status, now, width) : ["No delivery is owed."], "", ...consumers];
}

/** The consumers as a table, and their blocked keys below it. */
function consumersText(consumers: OutboxStatus["consumers"], width: number | undefined): string[] {
  if (consumers === null) return ["Consumers' messages are not counted, because this role may not read their tables."];
  if (consumers.length === 0) return [];
  const rows = consumers.map(({ consumer, parked, waiting, claimed, dead, gap }) => [
    consumer,
    ...[parked, waiting, claimed, dead, gap].map(String),
  ]);
  const notes = consumers.flatMap(blockedMessagesIn);
  const table = formatTable(["consumer", "parked", "waiting", "claimed", "dead", "gaps"], rows, { width, pasted: [0] });
  return notes.length === 0 ? table : [...table, "", ...notes];
}

function blockedMessagesIn({ consumer, blocking }: InboxStatus): string[] {
  if (blocking.length === 0) return [];
  const keys = blocking.map(({ key, waiting }) => `${shellWord(key)} (${waiting} waiting)`).join(", ");
  return [
    `${shellWord(consumer)} is blocked at ${keys}${
      blocking.length === MAX_LISTED_KEYS ? " and perhaps more" : ""
    }. See why:`,
    `  ${owedCommand("messages unblock", ["--consumer", consumer], "--dry-run")}`,
  ];
}

/** The receivers as a table, and what is paused or blocked below it. */
function receiversText({ receivers, ...all }: OutboxStatus, now: number, width: number | undefined): string[] {
  const notes = [...all.pauses.map((pause) => requote(describePause(pause))), ...receivers.flatMap(blockedIn)];
  const withNotes = (lines: string[]): string[] => notes.length === 0 ? lines : [...lines, "", ...notes];
  if (receivers.length === 0) return withNotes(["Nothing owed."]);
  const hasBlocked = all.blockedKeys > 0;
  const row = (name: string, health: Totals) => {
    const age = ageIn(health, now);
    const blocked = hasBlocked ? [String(health.blockedKeys)] : [];
    const counts = Object.values(COUNTS).map((field) => String(health[field]));
    return [name, ...counts, ...blocked, age === null ? "-" : formatAge(age)];
  };
  const table = formatTable(["receiver", ...Object.keys(COUNTS), ...hasBlocked ? ["blocked keys"] : [], "oldest"], [
    ...receivers.map((one) => row(one.receiverKey, one)),
    ...(receivers.length > 1 ? [row("all", all)] : []),
  ], { width, pasted: [0] });
  return withNotes(table);
}

/** Lists keys as arguments for `owed unblock`. */
function blockedIn({ receiverKey, blockedKeys, firstBlockedKeys }: ReceiverStatus): string[] {
  if (blockedKeys === 0) return [];
  const named = firstBlockedKeys.map(shellWord);
  const others = blockedKeys - named.length;
  const receiver = shellWord(receiverKey);
  const endOfOptions = [receiverKey, ...firstBlockedKeys].some((word) => word.startsWith("-")) ? " --" : "";
  const keys = named.join(", ") + (others > 0 ? ` and ${others} more` : "");
  return [
    `${receiver} is blocked at ${keys}: requeue the key's dead delivery, or continue without it:`,
    `  ${owedCommand("unblock")}${endOfOptions} ${receiver} KEY`,
  ];
}

function ageIn({ oldestOwedSince }: Totals, now: number): number | null {
  return oldestOwedSince === null ? null : Math.max(0, Math.round((now - oldestOwedSince.getTime()) / 1000));
}

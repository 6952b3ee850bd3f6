import { object } from "@optique/core/constructs";
import { message, text } from "@optique/core/message";
import { multiple } from "@optique/core/modifiers";
import type { InferValue } from "@optique/core/parser";
import { option } from "@optique/core/primitives";
import { choice } from "@optique/core/valueparser";
import {
  listTargets,
  TARGET_CONDITIONS,
  type TargetList,
  type TargetSummary,
} from "../../operations/inspect/list_targets.ts";
import { describePause } from "../../operations/pause.ts";
import { type Command, defineCommand, exampleFooter, printResult, withApp } from "../command.ts";
import { receiverOption } from "../ids.ts";
import { appArgument, integerOption, jsonOption, nonEmpty, targetOption } from "../options.ts";
import { ageOf, errorLineOf } from "../output.ts";
import { formatTable, wrapLine } from "../table.ts";
import { warnUnknownReceivers } from "../unknown.ts";
import { requote } from "../../util/requote.ts";
import { definedOptions } from "../../util/defined_options.ts";

const DEFAULT_LIMIT = 20;

const parser = object({
  app: appArgument(),
  receivers: receiverOption(message`Only targets of this receiver; repeatable.`),
  target: targetOption(message`Only this target.`),
  conditions: multiple(
    option("--condition", choice(TARGET_CONDITIONS, { metavar: "CONDITION", caseInsensitive: true }), {
      description: message`Only targets in this condition; repeatable. One of ${text(TARGET_CONDITIONS.join(", "))}.`,
    }),
  ),
  limit: integerOption("--limit", { min: 1 }, message`At most N targets. Default: 20.`),
  json: jsonOption(),
});

/** `owed targets [APP]`. */
export const targetsCommand: Command = defineCommand("targets", parser, {
  brief: message`Show the condition of fan-out targets, worst first.`,
  description: message`Lists fan-out targets, worst first, with exact counts. A target whose deliveries all \
succeeded is listed only while it is paused or suspended. A table on a terminal, JSON elsewhere.`,
  footer: exampleFooter(
    ["owed targets ./shop/outbox.ts", "the targets that need attention most"],
    ["owed targets ./shop/outbox.ts --receiver webhooks --condition failing", "whose webhooks fail"],
    ["owed targets ./shop/outbox.ts --target acme", "one customer, for every receiver"],
  ),
}, execute);

async function execute(args: InferValue<typeof parser>): Promise<void> {
  const { receivers, target, conditions, limit = DEFAULT_LIMIT } = args;
  await withApp({ app: args.app, fallback: "tables" }, async (app) => {
    const filters = definedOptions({ receivers: nonEmpty(receivers), target, conditions: nonEmpty(conditions) });
    await warnUnknownReceivers(app, receivers);
    const list = await listTargets(app.outbox, { ...filters, limit });
    await printResult(args.json, list, (width) => textOf(list, Date.now(), width));
  });
}

/** The targets as a table, followed by notes on what it omits. */
export function textOf({ targets, total, areSuspensionsPartial }: TargetList, now: number, width?: number): string[] {
  const notes = [
    ...targets.length < total ? [`Showing ${targets.length} of ${total} targets; raise --limit for more.`] : [],
    ...areSuspensionsPartial
      ? ["Suspensions may be missing: not every receiver has a full report from a live relay."]
      : [],
  ].flatMap((note) => wrapLine(note, 0, width));
  if (targets.length === 0) return ["No targets found.", ...notes];
  const table = formatTable(
    ["target", "receiver", "condition", "owed", "failed", "dead", "oldest"],
    targets.map(({ target, receiverKey, condition, owed, failing, dead, oldestOwedSince }) => [
      target,
      receiverKey,
      condition,
      ...[owed, failing, dead].map(String),
      oldestOwedSince === null ? "-" : ageOf(oldestOwedSince, now),
    ]),
    { width, shrinks: [1, 2], pasted: [0, 1], sentences: ["detail", ...targets.map(detailOf)] },
  );
  return [...table, ...notes];
}

function detailOf({ scheduled, orphaned, cancelled, pause, lastError }: TargetSummary): string {
  const counts = Object.entries({ scheduled, orphaned, cancelled }).filter(([, count]) => count > 0);
  return [
    ...counts.map(([status, count]) => `${count} ${status}`),
    ...pause === null ? [] : [requote(describePause(pause))],
    ...lastError === null ? [] : [errorLineOf(lastError)],
  ].join("; ") || "-";
}

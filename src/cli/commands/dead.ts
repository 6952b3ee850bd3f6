import { object } from "@optique/core/constructs";
import { message } from "@optique/core/message";
import { optional } from "@optique/core/modifiers";
import type { InferValue } from "@optique/core/parser";
import { option } from "@optique/core/primitives";
import { choice } from "@optique/core/valueparser";
import { coreOf, type Outbox } from "../../core.ts";
import { endedPages, type EndedSelection } from "../../operations/shared/ended.ts";
import { deadDeliveries, type DeadGroup } from "../../operations/inspect/dead.ts";
import { appArgument, fingerprint, jsonOption, nonEmpty, targetOption } from "../options.ts";
import { type Command, defineCommand, exampleFooter, printResult, withApp } from "../command.ts";
import { UsageError } from "../exit_codes.ts";
import { receiverOption } from "../ids.ts";
import { ageOf, errorLineOf, printLines } from "../output.ts";
import { ProgressLine } from "../progress.ts";
import { formatTable } from "../table.ts";
import { warnUnknownReceivers } from "../unknown.ts";
import { definedOptions } from "../../util/defined_options.ts";

const parser = object({
  app: appArgument(),
  receivers: receiverOption(message`Only deliveries to this receiver; repeatable.`),
  target: targetOption(message`Only deliveries to this fan-out target.`),
  fingerprint: optional(option("--fingerprint", fingerprint, { description: message`Only this group.` })),
  status: optional(option("--status", choice(["dead", "orphaned", "cancelled"], { caseInsensitive: true }), {
    description: message`The status to show. Default: dead.`,
  })),
  ids: option("--ids", {
    description: message`Print the ids of the deliveries instead, one per line, to pipe into another command.`,
  }),
  json: jsonOption(),
});

/** `owed dead [APP]`. */
export const dead: Command = defineCommand("dead", parser, {
  brief: message`Show dead deliveries, by receiver and error.`,
  description: message`Groups dead deliveries by receiver and last error, ignoring numbers, ids, quoted strings, \
addresses and paths, but not HTTP status codes. Shows each group's latest error, and its delivery id for owed show. \
Prints a table on a terminal, JSON otherwise.`,
  footer: exampleFooter(
    ["owed dead ./shop/outbox.ts", "a table"],
    ["owed dead ./shop/outbox.ts | jq -r '.groups[].example.eventId'", "an event of each group, for owed show"],
    ["owed dead ./shop/outbox.ts --fingerprint 3f2a9c1e --ids", "the deliveries of a group"],
    [
      "owed dead ./shop/outbox.ts --ids | owed requeue ./shop/outbox.ts --delivery-id -",
      "requeue the listed deliveries",
    ],
    ["owed dead ./shop/outbox.ts --status orphaned", "deliveries to unregistered receivers"],
  ),
}, execute);

async function execute({ app, receivers: keys, json, ...args }: InferValue<typeof parser>): Promise<void> {
  const { status = "dead", target, fingerprint } = args;
  if (json && args.ids) throw new UsageError("--ids prints one per line, so it takes no --json; give one of them");
  await withApp({ app, fallback: "tables" }, async (app) => {
    const { outbox } = app;
    const selection = { status, ...definedOptions({ receivers: nonEmpty(keys), target, fingerprint }) };
    await warnUnknownReceivers(app, keys);
    if (args.ids) return await printIds(outbox, selection);
    using progress = new ProgressLine("deliveries scanned");
    const groups = await deadDeliveries(outbox, { ...selection, onProgress: ({ done }) => progress.at(done) });
    progress[Symbol.dispose]();
    const count = groups.reduce((sum, group) => sum + group.count, 0);
    await printResult(json, { status, count, groups }, (width) => textOf(groups, status, Date.now(), width));
  });
}

/** Streams ids page by page to bound memory use. */
async function printIds(outbox: Outbox, selection: EndedSelection): Promise<void> {
  for await (const page of endedPages(coreOf(outbox, "show what is dead"), selection, undefined)) {
    if (page.length > 0) await printLines(page.map(({ id }) => id));
  }
}

/** The groups as a table. */
export function textOf(groups: readonly DeadGroup[], status: string, now: number, width?: number): string[] {
  if (groups.length === 0) return [`Nothing ${status}.`];
  return formatTable(
    ["receiver", "fingerprint", "count", "first", "last", "delivery"],
    groups.map(({ receiverKey, fingerprint, count, firstAt, lastAt, example }) => [
      receiverKey,
      fingerprint,
      String(count),
      ageOf(firstAt, now),
      ageOf(lastAt, now),
      example.deliveryId,
    ]),
    {
      width,
      pasted: [0],
      sentences: [
        status === "cancelled" ? "reason" : "error",
        ...groups.map(({ example }) => errorLineOf(example.error)),
      ],
    },
  );
}

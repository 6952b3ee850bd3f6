import { object } from "@optique/core/constructs";
import { message } from "@optique/core/message";
import type { InferValue } from "@optique/core/parser";
import { failedDeliveries, type FailedGroup } from "../../operations/inspect/failed.ts";
import { appArgument, jsonOption, nonEmpty, targetOption } from "../options.ts";
import { type Command, defineCommand, exampleFooter, printResult, withApp } from "../command.ts";
import { receiverOption } from "../ids.ts";
import { errorLineOf } from "../output.ts";
import { ProgressLine } from "../progress.ts";
import { formatTable } from "../table.ts";
import { warnUnknownReceivers } from "../unknown.ts";
import { formatAge } from "../../util/duration.ts";
import { definedOptions } from "../../util/defined_options.ts";

const parser = object({
  app: appArgument(),
  receivers: receiverOption(message`Only deliveries to this receiver; repeatable.`),
  target: targetOption(message`Only deliveries to this fan-out target.`),
  json: jsonOption(),
});

/** `owed failed [APP]`. */
export const failed: Command = defineCommand("failed", parser, {
  brief: message`Show deliveries that await a retry, by receiver and error.`,
  description: message`Groups owed deliveries whose last attempt failed, and shows each group's next retry. Prints a \
table on a terminal, JSON otherwise.`,
  footer: exampleFooter(
    ["owed failed ./shop/outbox.ts", "a table"],
    ["owed failed ./shop/outbox.ts --receiver email.receipt", "what is wrong with one receiver"],
  ),
}, execute);

async function execute({ app, receivers: keys, target, json }: InferValue<typeof parser>): Promise<void> {
  await withApp({ app, fallback: "tables" }, async (app) => {
    const selection = definedOptions({ receivers: nonEmpty(keys), target });
    await warnUnknownReceivers(app, keys);
    using progress = new ProgressLine("deliveries scanned");
    const groups = await failedDeliveries(app.outbox, { ...selection, onProgress: ({ done }) => progress.at(done) });
    progress[Symbol.dispose]();
    const count = groups.reduce((sum, group) => sum + group.count, 0);
    await printResult(json, { count, groups }, (width) => textOf(groups, Date.now(), width));
  });
}

/** The groups as a table. */
export function textOf(groups: readonly FailedGroup[], now: number, width?: number): string[] {
  if (groups.length === 0) return ["No deliveries are awaiting a retry."];
  const wait = (at: Date) => {
    const seconds = Math.round((at.getTime() - now) / 1000);
    return seconds > 0 ? `in ${formatAge(seconds)}` : "now";
  };
  return formatTable(
    ["receiver", "fingerprint", "count", "next try", "delivery"],
    groups.map(({ receiverKey, fingerprint, count, nextAt, example }) => [
      receiverKey,
      fingerprint,
      String(count),
      wait(nextAt),
      example.deliveryId,
    ]),
    { width, pasted: [0], sentences: ["error", ...groups.map(({ example }) => errorLineOf(example.error))] },
  );
}

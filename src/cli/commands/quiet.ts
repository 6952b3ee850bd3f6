import { object } from "@optique/core/constructs";
import { message } from "@optique/core/message";
import type { InferValue } from "@optique/core/parser";
import { type QuietReceiver, quietReceivers } from "../../operations/monitor/quiet.ts";
import { appArgument, durationOption, jsonOption } from "../options.ts";
import { type Command, defineCommand, exampleFooter, printResult, withApp } from "../command.ts";
import { exitCodes } from "../exit_codes.ts";
import { formatTable } from "../table.ts";

const parser = object({
  app: appArgument(),
  within: durationOption(
    "--within",
    message`The period to check, such as 7d. Default: the outbox's retention (90d).`,
  ),
  json: jsonOption(),
});

/** `owed quiet [APP]`. */
export const quiet: Command = defineCommand("quiet", parser, {
  brief: message`List receivers with no recent success.`,
  description: message`Lists durable receivers that have not succeeded recently, for example because they were \
renamed, their event is no longer fired, or they always fail. Exits with 3 if there are any. Does not scan history.`,
  footer: exampleFooter(
    ["owed quiet ./shop/outbox.ts --within 7d", "receivers with no success for a week"],
    ["owed quiet ./shop/outbox.ts --within 1d || alert", "from a scheduler"],
  ),
}, execute);

async function execute({ app, within, json }: InferValue<typeof parser>): Promise<number> {
  return await withApp({ app, fallback: "example" }, async ({ outbox }) => {
    const found = await quietReceivers(outbox, within === undefined ? {} : { within });
    await printResult(json, { receivers: found }, (width) => textOf(found, width));
    return found.length === 0 ? exitCodes.ok : exitCodes.negative;
  });
}

/** The quiet receivers as a table. */
export function textOf(found: readonly QuietReceiver[], width?: number): string[] {
  if (found.length === 0) return ["No receiver is quiet."];
  return formatTable(
    ["receiver", "event", "last success"],
    found.map(({ receiverKey, eventNames, lastSucceededAt }) => [
      receiverKey,
      eventNames.join(", ") || "every event",
      lastSucceededAt?.toISOString() ?? "never",
    ]),
    { width, shrinks: [1], pasted: [0] },
  );
}

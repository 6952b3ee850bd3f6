import { object } from "@optique/core/constructs";
import { message } from "@optique/core/message";
import type { InferValue } from "@optique/core/parser";
import { type ListedEvent, listEvents } from "../../operations/inspect/list_events.ts";
import { appArgument, integerOption, jsonOption, wordOption } from "../options.ts";
import { type Command, defineCommand, exampleFooter, printResult, withApp } from "../command.ts";
import { ageOf } from "../output.ts";
import { periodOptions, requireChronological } from "../period.ts";
import { formatTable } from "../table.ts";
import { warnUnknownEvent } from "../unknown.ts";
import { definedOptions } from "../../util/defined_options.ts";

const parser = object({
  app: appArgument(),
  name: wordOption("--name", message`Only events with this name. May be slow for rare events.`),
  key: wordOption("--key", message`Only events with this key. Faster with a time range.`),
  correlationId: wordOption("--correlation", message`Only the chain of events with this correlation id.`),
  period: periodOptions(),
  limit: integerOption("--limit", { min: 1, max: 1000 }, message`At most N events. Default: 20.`),
  json: jsonOption(),
});

/** `owed events [APP]`. */
export const events: Command = defineCommand("events", parser, {
  brief: message`List recent events.`,
  description: message`Lists the latest events, newest first, with their ids for the other commands. No payload \
is shown. A table on a terminal, JSON elsewhere.`,
  footer: exampleFooter(
    ["owed events ./shop/outbox.ts", "recent events"],
    ["owed events ./shop/outbox.ts --name orders.placed --limit 100", "the last hundred orders"],
    ["owed events ./shop/outbox.ts --key order-17 --since 2d", "one order's recent events"],
    ["owed events ./shop/outbox.ts --limit 1 | jq -r '.events[0].id'", "an id, for owed show"],
  ),
}, execute);

async function execute(args: InferValue<typeof parser>): Promise<void> {
  const { name, key, correlationId, period, limit } = args;
  requireChronological(period);
  await withApp({ app: args.app, fallback: "tables" }, async (app) => {
    const options = definedOptions({ name, key, correlationId, ...period, limit });
    const { events, next } = await listEvents(app.outbox, options);
    if (events.length === 0) await warnUnknownEvent(app, name);
    const more = next === null ? [] : [`For older events, add --after ${next}`];
    await printResult(
      args.json,
      { events, ...(next && { next }) },
      (width) => [...textOf(events, Date.now(), width), ...more],
    );
  });
}

/** The events as a table. */
export function textOf(events: readonly ListedEvent[], now: number, width?: number): string[] {
  if (events.length === 0) return ["No events found."];
  return formatTable(
    ["event", "name", "key", "ago"],
    events.map(({ id, name, key, occurredAt }) => [
      id,
      name,
      key,
      ageOf(occurredAt, now),
    ]),
    { width, shrinks: [1, 2], pasted: [1, 2] },
  );
}

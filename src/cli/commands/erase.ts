import { object } from "@optique/core/constructs";
import { message, text } from "@optique/core/message";
import { multiple } from "@optique/core/modifiers";
import type { InferValue } from "@optique/core/parser";
import { option } from "@optique/core/primitives";
import { string } from "@optique/core/valueparser";
import { erase, type Erased } from "../../operations/erase/erase.ts";
import type { Remainder, RemainderKind } from "../../operations/erase/remainders.ts";
import { confirmChange } from "../bulk_change.ts";
import { type Command, defineCommand, exampleFooter, printResult, withApp } from "../command.ts";
import { exitCodes, UsageError } from "../exit_codes.ts";
import { eventIdOption, eventIdsOf } from "../ids.ts";
import { appArgument, dryRunOption, jsonOption, yesOption } from "../options.ts";
import { pluralize, printNotice } from "../output.ts";
import { owedCommand } from "../../util/command_line.ts";
import { definedOptions } from "../../util/defined_options.ts";

const MAX_LISTED_IDS = 20;

const parser = object({
  app: appArgument(),
  eventIds: eventIdOption(
    "--event-id",
    message`This event and its messages; repeatable, and ${text("-")} reads ids from the standard input.`,
  ),
  // Parsed as lists, so that a repeated option gets the error below.
  keys: multiple(option("--key", string({ metavar: "KEY", pattern: /\S/ }), {
    description: message`All events, messages and ranks with exactly this key.`,
  })),
  actors: multiple(option("--actor", string({ metavar: "ACTOR", pattern: /\S/ }), {
    description: message`All events with exactly this actor, and their messages.`,
  })),
  includeCaused: option("--include-caused", {
    description: message`Also erase the events that these caused, directly or not.`,
  }),
  dryRun: dryRunOption(),
  yes: yesOption(),
  json: jsonOption(),
});

/** `owed erase [APP] --key KEY`. */
export const eraseCommand: Command = defineCommand("erase", parser, {
  brief: message`Erase one person's events and stored messages.`,
  description: message`Removes payloads, keys, attribution, errors and stored messages, and cancels what is owed. \
This cannot be undone. Lists the rows that are in use or still hold the key or actor, and then exits with 3.`,
  footer: exampleFooter(
    ["owed erase ./shop/outbox.ts --key user-42 --dry-run", "count what is stored about a user"],
    ["owed erase ./shop/outbox.ts --actor user:42", "erase what the user did"],
    ["owed erase ./shop/outbox.ts --key user-42 --include-caused", "also erase the events that followed from it"],
  ),
}, execute);

async function execute(args: InferValue<typeof parser>): Promise<number> {
  const { app, eventIds, keys, actors, includeCaused, dryRun, json } = args;
  if (Math.min(eventIds.length, 1) + keys.length + actors.length !== 1) {
    throw new UsageError("erase requires either --event-id, one --key or one --actor");
  }
  return await withApp({ app, fallback: "tables" }, async ({ outbox, label }) => {
    const selector = eventIds.length > 0
      ? { eventIds: await eventIdsOf(eventIds), includeCaused }
      : definedOptions({ key: keys[0], actor: actors[0], includeCaused });
    const change = await confirmChange<Erased, null>(outbox, args, {
      run: (more, report) => erase(outbox, { ...selector, ...more, onProgress: (progress) => report(null, progress) }),
      question(found) {
        if (isEmpty(found)) return null;
        return `Erase ${rowsOf(found)} in ${label}, and cancel ${deliveries(found.cancelled)}? This cannot be undone.`;
      },
      nothing: null,
      label: dryRun ? "events counted" : "events erased",
      runsIfEmpty: true, // to finish an earlier erasure
    });
    const erased = await change();
    if (erased === null) {
      printNotice("owed: stopped before everything was erased; run the command again");
      return exitCodes.failed;
    }
    await printResult(json, { ...erased, dryRun }, () => summaryOf(erased, dryRun));
    if (isEmpty(erased)) printNotice("owed: nothing matches exactly, or it is already erased or pruned");
    if (dryRun || erased.remaining.length === 0) return exitCodes.ok;
    printNotice(`owed: the erasure is incomplete; ${adviceOf(erased)}`);
    return exitCodes.negative;
  });
}

function adviceOf({ remaining }: Erased): string {
  const has = (...kinds: RemainderKind[]): boolean => remaining.some(({ kind }) => kinds.includes(kind));
  if (has("running")) return "some rows are in use, so run the command again once their attempts have ended";
  if (has("newEvents", "newMessages")) return "more rows have arrived, so run the command again";
  return "other rows still hold the key or actor, and running the command again will not erase them";
}

function summaryOf(erased: Erased, dryRun: boolean): string[] {
  const { cancelled, remaining, causedEventIds, unreachable } = erased;
  const [erase, cancel] = dryRun ? ["Would erase", "cancel"] : ["Erased", "cancelled"];
  return [
    `${erase} ${rowsOf(erased)}, and ${cancel} ${deliveries(cancelled)}.`,
    ...remaining.length === 0 ? [] : ["", dryRun ? "Would still be stored:" : "Still stored:"],
    ...remaining.flatMap(linesOf),
    "",
    "Copies may remain in:",
    ...unreachable.map((place) => `  - ${place}`),
    ...causedEventIds.length === 0 ? [] : ["", "Caused events, which --event-id ID --include-caused erases:"],
    ...causedEventIds.map((id) => `  ${id}`),
  ];
}

function linesOf({ description, eventIds, messageIds, targets }: Remainder): string[] {
  const ids = messageIds.length > 0 ? messageIds : eventIds;
  const omitted = ids.length - MAX_LISTED_IDS;
  return [
    `  - ${description}${eventIds.length > 0 ? " --event-id ID erases one:" : ""}`,
    ...ids.slice(0, MAX_LISTED_IDS).map((id) => `      ${id}`),
    ...omitted > 0 ? [`      and ${omitted} more, which --json lists`] : [],
    ...targets.map(({ receiver, target }) =>
      `      ${owedCommand("resume", ["--receiver", receiver], ["--target", target])}`
    ),
  ];
}

function isEmpty(erased: Erased): boolean {
  return erased.events + erased.deliveries + erased.messages === 0;
}

function rowsOf(erased: Erased): string {
  return `${pluralize(erased.events, "event", "events")} with ${deliveries(erased.deliveries)} and ` +
    pluralize(erased.messages, "stored message", "stored messages");
}

function deliveries(count: number): string {
  return pluralize(count, "delivery", "deliveries");
}

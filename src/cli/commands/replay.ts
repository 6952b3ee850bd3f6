import { object } from "@optique/core/constructs";
import { message, text } from "@optique/core/message";
import type { InferValue } from "@optique/core/parser";
import { command, constant, option } from "@optique/core/primitives";
import { coreOf, type Outbox } from "../../core.ts";
import {
  previewReplay,
  type Replayed,
  replayEvents,
  type ReplayEventsOptions,
  type ReplayProgress,
} from "../../operations/replay.ts";
import { ineligibleDeliveries } from "../../operations/skipped.ts";
import { appArgument, dryRunOption, jsonOption, nonEmpty, yesOption } from "../options.ts";
import { type Command, defineCommand, exampleFooter, untilStopped, withApp } from "../command.ts";
import { pluralize, printNotice } from "../output.ts";
import { confirm, declined, reportShortfall } from "../confirm.ts";
import { UsageError } from "../exit_codes.ts";
import { eventIdArguments, eventIdsOf, isEventIdArgument, receiverOption } from "../ids.ts";
import type { AppRequest } from "../open_app.ts";
import { ProgressLine } from "../progress.ts";
import { printChange } from "../skipped.ts";
import { requireKnown, warnUnknownIds } from "../unknown.ts";

/** `relay replay [APP] EVENT_ID...`. */
const parser = command(
  "replay",
  object({
    command: constant("replay"),
    app: appArgument(isEventIdArgument),
    eventIds: eventIdArguments(message`The events; ${text("-")} reads their ids from the standard input.`),
    receivers: receiverOption(
      message`Replay only to this receiver; repeatable. Default: all of the event's receivers.`,
    ),
    respectDue: option("--respect-due", {
      description: message`Keep scheduled receivers' due times. By default, everything is due immediately.`,
    }),
    dryRun: dryRunOption(),
    yes: yesOption(),
    json: jsonOption(),
  }),
  {
    brief: message`Deliver stored events again to their current receivers.`,
    description: message`Reopens settled deliveries and adds missing ones. Fan-out targets \
are recomputed. Skips owed deliveries and undeclared events. Reports unknown ids and then exits with 3. Asks for \
confirmation.`,
    footer: exampleFooter(
      ["relay replay ./shop/outbox.ts 0192...", "one event, to all that listen"],
      ["relay replay ./shop/outbox.ts 0192... --receiver loyalty.points", "to one receiver"],
      ["psql -Atc '...' | relay replay ./shop/outbox.ts - --yes", "read ids from stdin"],
    ),
  },
);

/** Replays events. */
export const replay: Command = defineCommand("replay", parser, execute);

async function execute({ app: first, ...args }: InferValue<typeof parser>): Promise<number> {
  // If APP is omitted, the first id is parsed in its position.
  const isId = first !== undefined && isEventIdArgument(first);
  const named = isId ? [first, ...args.eventIds] : args.eventIds;
  if (named.length === 0) {
    throw new UsageError(
      "replay requires event ids after the application, or - to read them; see relay replay --help",
    );
  }
  const { dryRun, json, yes, respectDue } = args;
  const eventIds = [...new Set(await eventIdsOf(named))];
  const request: AppRequest = { app: isId ? undefined : first, fallback: "example on its own database" };
  return await withApp(request, async (app) => {
    await requireKnown(app, args.receivers, "replay to");
    const receivers = nonEmpty(args.receivers);
    const { unknown, code } = await warnUnknownIds(app, { eventIds });
    const { early, ...unmatched } = await previewReplay(coreOf(app.outbox, "replay events"), eventIds, receivers);
    for (const key of respectDue ? [] : early) {
      printNotice(`relay: replay ignores the due time of ${key}, which may run early; pass --respect-due to keep it`);
    }
    const options = { ...(receivers && { receivers }), dryRun, respectDue };
    const { answer, preview } = await confirm(app.outbox, yes || dryRun, async (previewing) => {
      const found = await withProgress(app.outbox, eventIds, { ...options, ...previewing });
      if (found.reopened + found.added === 0) return null;
      printNotice(textOf(found, true));
      const to = receivers === undefined ? "all that listen" : receivers.join(", ");
      return `Replay ${pluralize(eventIds.length - unknown, "event", "events")} in ${app.label} to ${to}?`;
    });
    if (answer === "declined") return declined();
    const owed = await ineligibleDeliveries(app.outbox, "replay", { eventIds, receiverKeys: receivers });
    const confirmed = { ...options, ...preview?.options };
    const replayed = answer === "skipped"
      ? NOTHING
      : await untilStopped(NOTHING, (signal, report) =>
        withProgress(app.outbox, eventIds, { ...confirmed, signal }, report));
    reportShortfall(preview, replayed.reopened + replayed.added);
    const skipped = { notFound: unknown, ...unmatched, ...owed };
    await printChange(json, { ...replayed, dryRun }, skipped, () => textOf(replayed, dryRun));
    return code;
  });
}

const NOTHING: Replayed = { reopened: 0, added: 0 };

async function withProgress(
  outbox: Outbox,
  eventIds: readonly string[],
  options: ReplayEventsOptions,
  report?: (replayed: Replayed) => void,
): Promise<Replayed> {
  using progress = new ProgressLine("events");
  const onProgress = ({ done, total, ...replayed }: ReplayProgress) => {
    report?.(replayed);
    progress.at(done, total);
  };
  return await replayEvents(outbox, eventIds, { ...options, onProgress });
}

function textOf({ reopened, added }: Replayed, dryRun: boolean): string {
  return dryRun ? `Would reopen ${reopened} and add ${added}.` : `${reopened} reopened, ${added} added.`;
}

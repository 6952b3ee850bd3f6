import { object } from "@optique/core/constructs";
import { message, text } from "@optique/core/message";
import { optional } from "@optique/core/modifiers";
import type { InferValue } from "@optique/core/parser";
import { option } from "@optique/core/primitives";
import { choice } from "@optique/core/valueparser";
import { coreOf, type Outbox } from "../../core.ts";
import {
  previewReplay,
  type Replayed,
  replayEvents,
  type ReplayEventsOptions,
  type ReplayPreview,
} from "../../operations/replay/replay.ts";
import { previewReplayDeliveries, replayDeliveries } from "../../operations/replay/replay_deliveries.ts";
import { ineligibleDeliveries, type Skipped, withRemainder } from "../../operations/shared/skipped.ts";
import {
  appArgument,
  dryRunOption,
  fingerprint,
  jsonOption,
  nonEmpty,
  targetOption,
  timeOption,
  yesOption,
} from "../options.ts";
import { confirmChange } from "../bulk_change.ts";
import { type Command, defineCommand, exampleFooter, withApp } from "../command.ts";
import { pluralize, printNotice } from "../output.ts";
import { UsageError } from "../exit_codes.ts";
import {
  deliveryIdOption,
  deliveryIdsOf,
  eventIdArguments,
  eventIdsOf,
  isEventIdArgument,
  receiverOption,
} from "../ids.ts";
import type { AppRequest } from "../open_app.ts";
import { printChange } from "../skipped.ts";
import { requireKnown, warnUnknownIds } from "../unknown.ts";
import { definedOptions } from "../../util/defined_options.ts";

const parser = object({
  app: appArgument(isEventIdArgument),
  eventIds: eventIdArguments(message`The events; ${text("-")} reads their ids from the standard input.`),
  receivers: receiverOption(
    message`Replay only to this receiver; repeatable. Default: all of the event's receivers.`,
  ),
  target: targetOption(message`Replay only to this fan-out target.`),
  status: optional(
    option("--status", choice(["cancelled", "orphaned", "dead", "succeeded"], { caseInsensitive: true }), {
      description: message`Instead of events, replay the deliveries with this status.`,
    }),
  ),
  deliveryIds: deliveryIdOption(
    "--delivery-id",
    message`Instead of events, replay this delivery; repeatable, and ${text("-")} reads ids from the standard input.`,
  ),
  fingerprint: optional(option("--fingerprint", fingerprint, {
    description: message`Of those deliveries, only this error group.`,
  })),
  since: timeOption(
    "--since",
    message`Of those deliveries, only the ones settled from this time on: an age, or an ISO date (default UTC).`,
  ),
  ignoreDue: option("--ignore-due", {
    description: message`Run scheduled receivers immediately, even if that is early.`,
  }),
  respectDue: option("--respect-due", {
    description: message`Keep scheduled receivers' due times. This is the default.`,
  }),
  dryRun: dryRunOption(),
  yes: yesOption(),
  json: jsonOption(),
});

/** `owed replay [APP] [EVENT_ID...]`. */
export const replay: Command = defineCommand("replay", parser, {
  brief: message`Deliver stored events again to their current receivers.`,
  description: message`Reopens settled deliveries and adds missing ones. Fan-out targets \
are recomputed, unless deliveries are selected instead of events. Skips owed deliveries, and undeclared or erased \
events. Reports unknown ids and then exits with 3. Asks for confirmation.`,
  footer: exampleFooter(
    ["owed replay ./shop/outbox.ts 0192...", "one event, to all that listen, even if they succeeded"],
    ["owed replay ./shop/outbox.ts 0192... --receiver loyalty.points", "to one receiver"],
    ["owed replay ./shop/outbox.ts --status cancelled --target acme", "undo a cancel for one customer"],
    ["psql -Atc '...' | owed replay ./shop/outbox.ts - --yes", "read ids from stdin"],
  ),
}, execute);

/** What differs between a replay of events and one of deliveries. */
interface Selection {
  readonly ids: { readonly eventIds?: readonly string[]; readonly deliveryIds?: readonly string[] };
  inspect(options: ReplayEventsOptions): Promise<ReplayPreview>;
  run(options: ReplayEventsOptions): Promise<Replayed>;
}

async function execute({ app: first, ...args }: InferValue<typeof parser>): Promise<number> {
  // If APP is omitted, the first id is parsed in its position.
  const isId = first !== undefined && isEventIdArgument(first);
  const named = isId ? [first, ...args.eventIds] : args.eventIds;
  const byDelivery = args.status !== undefined || args.deliveryIds.length > 0;
  if (!byDelivery && (args.fingerprint ?? args.since) !== undefined) {
    throw new UsageError("--fingerprint and --since filter deliveries; select those with --status or --delivery-id");
  }
  if (named.length === 0 && !byDelivery) {
    throw new UsageError(
      "replay requires event ids after the application, or - to read them, or else --status or --delivery-id; " +
        "see owed replay --help",
    );
  }
  if (named.length > 0 && byDelivery) {
    throw new UsageError("--status and --delivery-id select deliveries instead of events; leave out the event ids");
  }
  const { dryRun, json, ignoreDue, respectDue, target } = args;
  if (ignoreDue && respectDue) throw new UsageError("Give --ignore-due or --respect-due, not both");
  const eventIds = [...new Set(await eventIdsOf(named))];
  const request: AppRequest = { app: isId ? undefined : first, fallback: "example" };
  return await withApp(request, async (app) => {
    const { outbox, label } = app;
    await requireKnown(app, args.receivers, "replay to");
    const receivers = nonEmpty(args.receivers);
    const selection = byDelivery ? await ofDeliveries(outbox, args) : ofEvents(outbox, eventIds);
    const options = { ...definedOptions({ receivers, target }), dryRun, respectDue: !ignoreDue };
    const { unknown, code } = await warnUnknownIds(app, selection.ids);
    const unmatched = await selection.inspect(options);
    const change = await confirmChange<Replayed>(outbox, args, {
      run: (more, report) =>
        selection.run({
          ...options,
          ...more,
          onProgress: ({ done, total, ...soFar }) => report(soFar, { done, total }),
        }),
      question(found) {
        if (found.reopened + found.added === 0) return null;
        printNotice(textOf(found, true));
        const what = byDelivery
          ? pluralize(found.reopened, "delivery", "deliveries")
          : pluralize(eventIds.length - unknown, "event", "events");
        const to = receivers?.join(", ") ?? (byDelivery ? "their receivers" : "all that listen");
        return `Replay ${what} in ${label} to ${to}${target === undefined ? "" : `, target "${target}"`}?`;
      },
      nothing: { reopened: 0, added: 0 },
      label: "events",
      previewLabel: "events",
      changed: ({ reopened, added }) => reopened + added,
    });
    const owed = await ineligibleDeliveries(outbox, "replay", { ...selection.ids, receiverKeys: receivers, target });
    const replayed = await change();
    if (replayed.reopened === 0 && args.fingerprint !== undefined) {
      printNotice(`owed: no matching delivery with fingerprint ${args.fingerprint} can be replayed`);
    }
    const { excluded = 0 } = withRemainder(
      { notFound: unknown, ...owed },
      selection.ids.deliveryIds,
      replayed.reopened,
    );
    const skipped: Skipped = { notFound: unknown, ...unmatched, ...owed, excluded };
    await printChange(json, { ...replayed, dryRun }, skipped, () => textOf(replayed, dryRun));
    return code;
  });
}

function ofEvents(outbox: Outbox, eventIds: readonly string[]): Selection {
  return {
    ids: { eventIds },
    inspect: (options) => previewReplay(coreOf(outbox, "replay events"), eventIds, options),
    run: (options) => replayEvents(outbox, eventIds, options),
  };
}

async function ofDeliveries(
  outbox: Outbox,
  { status, fingerprint, since, deliveryIds: named }: Omit<InferValue<typeof parser>, "app">,
): Promise<Selection> {
  const deliveryIds = named.length === 0 ? undefined : await deliveryIdsOf(named);
  const filters = definedOptions({ status, fingerprint, since, deliveryIds });
  return {
    ids: { deliveryIds: deliveryIds ?? [] },
    inspect: (options) => previewReplayDeliveries(outbox, { ...options, ...filters }),
    run: async (options) => ({ ...await replayDeliveries(outbox, { ...options, ...filters }), added: 0 }),
  };
}

function textOf({ reopened, added }: Replayed, dryRun: boolean): string {
  return dryRun ? `Would reopen ${reopened} and add ${added}.` : `${reopened} reopened, ${added} added.`;
}

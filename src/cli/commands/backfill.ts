import { object } from "@optique/core/constructs";
import { message } from "@optique/core/message";
import { multiple } from "@optique/core/modifiers";
import type { InferValue } from "@optique/core/parser";
import { option } from "@optique/core/primitives";
import { coreOf, type Outbox } from "../../core.ts";
import { backfill, type BackfillProgress, eventNamesFor } from "../../operations/replay/backfill.ts";
import { oldestEventTime } from "../../operations/inspect/lookups.ts";
import { ALL_EVENTS } from "../../storage/sql/fragments.ts";
import { timeOfId } from "../../util/uuid.ts";
import { confirmChange } from "../bulk_change.ts";
import { type Command, defineCommand, exampleFooter, printResult, withApp } from "../command.ts";
import { exitCodes, UsageError } from "../exit_codes.ts";
import { appArgument, dryRunOption, integerOption, jsonOption, nameValue, nonEmpty, yesOption } from "../options.ts";
import { pluralize, printNotice } from "../output.ts";
import { periodOptions, requireChronological } from "../period.ts";
import { requireKnown } from "../unknown.ts";
import { definedOptions } from "../../util/defined_options.ts";

const parser = object({
  app: appArgument(),
  receiver: option("--receiver", { ...nameValue(), metavar: "KEY" }, {
    description: message`The receiver that lacks the events.`,
  }),
  events: multiple(option("--event", nameValue(), {
    description: message`Only events with this name; repeatable. Default: all that the receiver listens to.`,
  })),
  period: periodOptions(),
  maxBacklog: integerOption(
    "--max-backlog",
    { min: 1, max: 1_000_000 },
    message`Wait while the receiver has N due deliveries. Default: 1000.`,
  ),
  noWait: option("--no-wait", { description: message`Add everything at once. Live events queue behind it.` }),
  rate: integerOption("--rate", { min: 1, max: 1_000_000 }, message`At most N deliveries a second.`),
  includeSuppressed: option("--include-suppressed", { description: message`Deliver suppressed events too.` }),
  allowRepeats: option("--allow-repeats", {
    description: message`Required with keepSettled: false, where delivered events are delivered again.`,
  }),
  dryRun: dryRunOption(),
  yes: yesOption(),
  json: jsonOption(),
});

type Arguments = InferValue<typeof parser>;

/** `owed backfill [APP] --receiver KEY`. */
export const backfillCommand: Command = defineCommand("backfill", parser, {
  brief: message`Deliver past events to a receiver that lacks them.`,
  description: message`Adds missing deliveries, oldest first, as fast as a running relay delivers them. Respects the \
receiver's due time. Safe to interrupt and to repeat. Asks for confirmation.`,
  footer: exampleFooter(
    ["owed backfill ./shop/outbox.ts --receiver loyalty.points --dry-run", "count what is missing"],
    ["owed backfill ./shop/outbox.ts --receiver loyalty.points --since 30d", "the last 30 days"],
  ),
}, execute);

async function execute(args: Arguments): Promise<number> {
  const { receiver, period, rate, includeSuppressed, allowRepeats, dryRun } = args;
  requireChronological(period);
  if (args.noWait && args.maxBacklog !== undefined) throw new UsageError("give --no-wait or --max-backlog, not both");
  const maxBacklog = args.noWait ? Infinity : args.maxBacklog;
  return await withApp({ app: args.app, fallback: "example" }, async (app) => {
    const { outbox, label } = app;
    await requireKnown(app, [receiver], "backfill");
    const options = {
      ...definedOptions({ ...period, events: selectedNames(outbox, args) }),
      maxBacklog,
      rate,
      includeSuppressed,
      allowRepeats,
    };
    await printCaveats(outbox, args);
    const { registry, settings } = coreOf(outbox, "backfill");
    const change = await confirmChange<BackfillProgress>(outbox, args, {
      async run(more, report) {
        const onProgress = (soFar: BackfillProgress) => {
          const { added: done, next } = soFar;
          report(soFar, next === null ? undefined : { done, detail: `up to ${timeOfId(next).toISOString()}` });
        };
        return { ...await backfill(outbox, receiver, { ...options, ...more, onProgress }), next: null };
      },
      question: ({ added }) =>
        added === 0 ? null : `Add ${pluralize(added, "delivery", "deliveries")} for ${receiver} in ${label}?`,
      nothing: { events: 0, added: 0, suppressed: 0, next: period.after ?? ALL_EVENTS.above },
      label: dryRun ? "deliveries counted" : "deliveries added",
      previewLabel: "deliveries counted",
      // Only a real run ends the finding R005 for events that turn out to have no targets.
      runsIfEmpty: registry.receivers.get(receiver)?.policy.targets !== undefined &&
        (settings.keepSettled || allowRepeats),
    });
    const result = await change();
    await printResult(args.json, { ...result, dryRun }, () => textOf(result, dryRun));
    return exitCodes.ok;
  });
}

function selectedNames(outbox: Outbox, { receiver, events }: Arguments): string[] {
  try {
    return eventNamesFor(coreOf(outbox, "backfill").registry, receiver, nonEmpty(events));
  } catch (error) {
    throw new UsageError((error as Error).message);
  }
}

async function printCaveats(outbox: Outbox, { receiver, period }: Arguments): Promise<void> {
  if (coreOf(outbox, "backfill").registry.orderedKeys.includes(receiver)) {
    printNotice(`owed: ${receiver} is ordered, but gets past events after any newer ones that it already has`);
  }
  if (period.since === undefined || period.byOccurredAt) return;
  const oldest = await oldestEventTime(outbox);
  if (oldest === undefined || oldest <= period.since) return;
  printNotice(`owed: the backfill starts at ${oldest.toISOString()}, because no older event is stored`);
}

function textOf({ events, added, suppressed, next }: BackfillProgress, dryRun: boolean): string[] {
  const deliveries = pluralize(added, "delivery", "deliveries");
  return [
    `${pluralize(events, "event", "events")} checked, ${deliveries} ${dryRun ? "would be " : ""}added.`,
    ...suppressed > 0 ? [`Skipped ${pluralize(suppressed, "event", "events")}: suppressed.`] : [],
    ...next === null ? [] : [dryRun ? "Stopped early." : `Stopped early. To resume, add --after ${next}`],
  ];
}

import { object } from "@optique/core/constructs";
import { message, text } from "@optique/core/message";
import type { InferValue } from "@optique/core/parser";
import { command, constant, option } from "@optique/core/primitives";
import { string } from "@optique/core/valueparser";
import type { Outbox } from "../../core.ts";
import type { Progress } from "../../util/progress.ts";
import { cancelDeliveries, type CancelDeliveriesOptions } from "../../operations/cancel.ts";
import { ineligibleDeliveries, withRemainder } from "../../operations/skipped.ts";
import { appArgument, dryRunOption, integerOption, jsonOption, nonEmpty, wordOption, yesOption } from "../options.ts";
import { type Command, defineCommand, exampleFooter, untilStopped, withApp } from "../command.ts";
import { pluralize } from "../output.ts";
import { confirm, declined, reportShortfall } from "../confirm.ts";
import { UsageError } from "../exit_codes.ts";
import { deliveryIdOption, deliveryIdsOf, eventIdOption, eventIdsOf, receiverOption } from "../ids.ts";
import { ProgressLine } from "../progress.ts";
import { printChange } from "../skipped.ts";
import { warnUnknownIds, warnUnknownNames } from "../unknown.ts";

/** `relay cancel [APP] --reason TEXT`. */
const parser = command(
  "cancel",
  object({
    command: constant("cancel"),
    app: appArgument(),
    reason: option("--reason", string({ metavar: "TEXT", pattern: /\S/ }), {
      description: message`The reason, stored with each delivery.`,
    }),
    receivers: receiverOption(
      message`Only deliveries to this receiver; repeatable. It need not be registered.`,
    ),
    target: wordOption("--target", message`Only deliveries to this fan-out target.`),
    event: wordOption("--event", message`Only deliveries of events with this name.`),
    eventIds: eventIdOption(
      "--event-id",
      message`Only deliveries of this event; repeatable, and ${text("-")} reads ids from the standard input.`,
    ),
    deliveryIds: deliveryIdOption("--delivery-id", message`Only this delivery; repeatable, and - reads stdin.`),
    limit: integerOption("--limit", { min: 0 }, message`At most N deliveries, the oldest first; 0 means none.`),
    dryRun: dryRunOption(),
    yes: yesOption(),
    json: jsonOption(),
  }),
  {
    brief: message`Cancel deliveries that are owed and not running.`,
    description: message`Cancels pending, failed, released and lapsed deliveries; skips running and settled ones. At \
least one filter is required, and all must match. Use replay to undo.`,
    footer: exampleFooter(
      [
        'relay cancel ./shop/outbox.ts --receiver old.report --reason "the report is gone"',
        "a receiver that was removed",
      ],
      [
        'relay cancel ./shop/outbox.ts --event-id 0192... --reason "a test order" --dry-run',
        "count the matching deliveries",
      ],
    ),
  },
);

/** Cancels deliveries. */
export const cancel: Command = defineCommand("cancel", parser, execute);

async function execute(args: InferValue<typeof parser>): Promise<number> {
  const { reason, dryRun, json, yes } = args;
  requireSelection(args);
  return await withApp({ app: args.app, fallback: "tables" }, async (app) => {
    const { outbox, label } = app;
    const filter = await filterOf(outbox, args);
    const options: CancelDeliveriesOptions = {
      ...filter,
      reason,
      ...(args.limit !== undefined && { limit: args.limit }),
    };
    const { unknown, code } = await warnUnknownIds(app, filter);
    const { answer, preview } = await confirm(outbox, yes || dryRun, async (previewing) => {
      const { cancelled } = await cancelDeliveries(outbox, { ...options, ...previewing });
      return cancelled === 0 ? null : `Cancel ${pluralize(cancelled, "delivery", "deliveries")} in ${label}?`;
    });
    if (answer === "declined") return declined();
    const { receivers: receiverKeys, eventIds, deliveryIds } = filter;
    const match = { receiverKeys, target: args.target, eventIds, deliveryIds, eventName: args.event };
    const ineligible = await ineligibleDeliveries(outbox, "cancel", match);
    const confirmed = { ...options, ...preview?.options, dryRun };
    const cancelled = answer === "skipped"
      ? 0
      : await untilStopped(0, (signal, report) => withProgress(outbox, { ...confirmed, signal }, report));
    reportShortfall(preview, cancelled);
    if (cancelled === 0) await warnUnknownNames(app, args);
    const what = pluralize(cancelled, "delivery", "deliveries");
    const skipped = withRemainder({ notFound: unknown, ...ineligible }, deliveryIds, cancelled);
    await printChange(json, { cancelled, dryRun }, skipped, () => `${what} ${dryRun ? "would be " : ""}cancelled.`);
    return code;
  });
}

async function withProgress(
  outbox: Outbox,
  options: CancelDeliveriesOptions,
  report: (cancelled: number) => void,
): Promise<number> {
  using progress = new ProgressLine("deliveries cancelled");
  const onProgress = ({ done, total }: Progress) => {
    report(done);
    progress.at(done, total);
  };
  return (await cancelDeliveries(outbox, { ...options, onProgress })).cancelled;
}

function requireSelection({ receivers, target, event, eventIds, deliveryIds }: InferValue<typeof parser>): void {
  if (eventIds.includes("-") && deliveryIds.includes("-")) {
    throw new UsageError("--event-id - and --delivery-id - both read the standard input; give one of them");
  }
  if (receivers.length + eventIds.length + deliveryIds.length === 0 && event === undefined && target === undefined) {
    throw new UsageError(
      "cancel requires --receiver, --event, --event-id, --delivery-id or --target to select deliveries",
    );
  }
}

async function filterOf(
  outbox: Outbox,
  args: InferValue<typeof parser>,
): Promise<Omit<CancelDeliveriesOptions, "reason">> {
  const { receivers, target, event, eventIds, deliveryIds } = args;
  const [events, deliveries] = [await eventIdsOf(eventIds), await deliveryIdsOf(outbox, deliveryIds)];
  return {
    ...(nonEmpty(receivers) && { receivers }),
    ...(target !== undefined && { target }),
    ...(event !== undefined && { event }),
    ...(eventIds.length > 0 && { eventIds: events }),
    ...(deliveryIds.length > 0 && { deliveryIds: deliveries }),
  };
}

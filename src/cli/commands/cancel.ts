import { object } from "@optique/core/constructs";
import { message, text } from "@optique/core/message";
import type { InferValue } from "@optique/core/parser";
import { cancelDeliveries } from "../../operations/cancel/cancel.ts";
import {
  appArgument,
  dryRunOption,
  integerOption,
  jsonOption,
  nonEmpty,
  targetOption,
  wordOption,
  yesOption,
} from "../options.ts";
import { changeDeliveries } from "../bulk_change.ts";
import { reasonOption } from "../bulk_options.ts";
import { type Command, defineCommand, exampleFooter, withApp } from "../command.ts";
import { pluralize } from "../output.ts";
import { UsageError } from "../exit_codes.ts";
import { deliveryIdOption, deliveryIdsOf, eventIdOption, eventIdsOf, receiverOption } from "../ids.ts";
import { printChange } from "../skipped.ts";
import { warnUnknownEvent, warnUnknownReceivers } from "../unknown.ts";
import { definedOptions } from "../../util/defined_options.ts";

const parser = object({
  app: appArgument(),
  reason: reasonOption(),
  receivers: receiverOption(
    message`Only deliveries to this receiver; repeatable. It need not be registered.`,
  ),
  target: targetOption(message`Only deliveries to this fan-out target.`),
  event: wordOption("--event", message`Only deliveries of events with this name.`),
  key: wordOption("--key", message`Only deliveries of events with this key.`),
  eventIds: eventIdOption(
    "--event-id",
    message`Only deliveries of this event; repeatable, and ${text("-")} reads ids from the standard input.`,
  ),
  deliveryIds: deliveryIdOption("--delivery-id", message`Only this delivery; repeatable, and - reads stdin.`),
  limit: integerOption("--limit", { min: 0 }, message`At most N deliveries, the oldest first; 0 means none.`),
  dryRun: dryRunOption(),
  yes: yesOption(),
  json: jsonOption(),
});

/** `owed cancel [APP] --reason TEXT`. */
export const cancel: Command = defineCommand("cancel", parser, {
  brief: message`Cancel deliveries that have not succeeded.`,
  description:
    message`Cancels owed, dead and orphaned deliveries, so that no further attempt starts. A running attempt \
may still succeed. At least one filter is required, and all must match. Use replay to undo.`,
  footer: exampleFooter(
    [
      'owed cancel ./shop/outbox.ts --receiver old.report --reason "the report is gone"',
      "a receiver that was removed",
    ],
    [
      'owed cancel ./shop/outbox.ts --event-id 0192... --reason "a test order" --dry-run',
      "count the matching deliveries",
    ],
  ),
}, execute);

async function execute(args: InferValue<typeof parser>): Promise<number> {
  const { reason, target, event, key, limit, dryRun, json } = args;
  requireSelection(args);
  return await withApp({ app: args.app, fallback: "tables" }, async (app) => {
    const { outbox, label } = app;
    const receivers = nonEmpty(args.receivers);
    const eventIds = nonEmpty(args.eventIds) && await eventIdsOf(args.eventIds);
    const deliveryIds = nonEmpty(args.deliveryIds) && await deliveryIdsOf(args.deliveryIds);
    const options = { reason, ...definedOptions({ receivers, target, event, key, eventIds, deliveryIds, limit }) };
    await warnUnknownReceivers(app, receivers);
    const { count: cancelled, skipped, code } = await changeDeliveries(app, args, {
      action: "cancel",
      match: { receiverKeys: receivers, target, eventIds, deliveryIds, eventName: event, eventKey: key },
      label: "deliveries cancelled",
      run: async (more) => (await cancelDeliveries(outbox, { ...options, ...more })).cancelled,
      question: (count) => `Cancel ${pluralize(count, "delivery", "deliveries")} in ${label}?`,
    });
    if (cancelled === 0) await warnUnknownEvent(app, event);
    const what = pluralize(cancelled, "delivery", "deliveries");
    await printChange(json, { cancelled, dryRun }, skipped, () => `${what} ${dryRun ? "would be " : ""}cancelled.`);
    return code;
  });
}

function requireSelection(
  { receivers, target, event, key, eventIds, deliveryIds }: InferValue<typeof parser>,
): void {
  if (eventIds.includes("-") && deliveryIds.includes("-")) {
    throw new UsageError("--event-id - and --delivery-id - both read the standard input; give one of them");
  }
  if (receivers.length + eventIds.length + deliveryIds.length === 0 && (event ?? key ?? target) === undefined) {
    throw new UsageError(
      "cancel requires --receiver, --event, --event-id, --delivery-id, --key or --target to select deliveries",
    );
  }
}

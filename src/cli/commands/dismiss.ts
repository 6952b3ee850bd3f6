import { object } from "@optique/core/constructs";
import { message } from "@optique/core/message";
import { optional } from "@optique/core/modifiers";
import type { InferValue } from "@optique/core/parser";
import { option } from "@optique/core/primitives";
import { choice } from "@optique/core/valueparser";
import { dismissDeliveries } from "../../operations/requeue/dismiss.ts";
import { changeDeliveries } from "../bulk_change.ts";
import { bulkOptions, isUnfiltered, reasonOption, selectionOf } from "../bulk_options.ts";
import { type Command, defineCommand, exampleFooter, withApp } from "../command.ts";
import { UsageError } from "../exit_codes.ts";
import { pluralize, printNotice } from "../output.ts";
import { printChange } from "../skipped.ts";
import { warnUnknownReceivers } from "../unknown.ts";
import { definedOptions } from "../../util/defined_options.ts";

// Nothing runs, so there is no receiver to protect with a rate.
const { rate: _, ...sharedOptions } = bulkOptions("owed dead");

const parser = object({
  reason: reasonOption(),
  status: optional(option("--status", choice(["dead", "orphaned"], { caseInsensitive: true }), {
    description: message`Only deliveries with this status. Default: both.`,
  })),
  ...sharedOptions,
});

/** `owed dismiss [APP] --reason TEXT`. */
export const dismiss: Command = defineCommand("dismiss", parser, {
  brief: message`Cancel dead or orphaned deliveries.`,
  description: message`Cancels dead and orphaned deliveries, so that alerts and requeues leave them out. They keep \
their errors. An ordering key that they blocked continues without them. At least one filter is required, and all must \
match. Asks for confirmation.`,
  footer: exampleFooter(
    ['owed dismiss ./shop/outbox.ts --fingerprint 3f2a9c1e --reason "endpoint gone"', "one error group"],
    ["owed replay ./shop/outbox.ts --status cancelled --fingerprint 3f2a9c1e --since 1h", "run that group after all"],
    ['owed dismiss ./shop/outbox.ts --receiver old.report --reason "removed"', "a receiver that was removed"],
  ),
}, execute);

async function execute(args: InferValue<typeof parser>): Promise<number> {
  const { reason, status, fingerprint, limit, dryRun, json } = args;
  return await withApp({ app: args.app, fallback: "tables" }, async (app) => {
    const { outbox, label } = app;
    const selection = await selectionOf(args);
    if (isUnfiltered(selection) && status === undefined) {
      throw new UsageError(
        "dismiss requires --fingerprint, --receiver, --target, --delivery-id or --status to select deliveries",
      );
    }
    await warnUnknownReceivers(app, args.receivers);
    const options = { reason, ...definedOptions({ ...selection, status }) };
    const kind = status ?? "dead or orphaned";
    const { count: dismissed, skipped, code } = await changeDeliveries(app, args, {
      action: "dismiss",
      match: { deliveryIds: selection.deliveryIds ?? [] },
      label: dryRun ? "deliveries counted" : "deliveries dismissed",
      limit,
      run: async (more) => (await dismissDeliveries(outbox, { ...options, ...more })).dismissed,
      question: (count) => `Dismiss ${pluralize(count, `${kind} delivery`, `${kind} deliveries`)} in ${label}?`,
    });
    if (dismissed === 0 && limit !== 0 && fingerprint !== undefined) {
      printNotice(`owed: no matching ${kind} delivery has fingerprint ${fingerprint}`);
    }
    const what = pluralize(dismissed, "delivery", "deliveries");
    await printChange(json, { dismissed, dryRun }, skipped, () => `${what} ${dryRun ? "would be " : ""}dismissed.`);
    return code;
  });
}

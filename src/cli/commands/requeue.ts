import { object } from "@optique/core/constructs";
import { message, optionName } from "@optique/core/message";
import type { InferValue } from "@optique/core/parser";
import { requeueDead } from "../../operations/requeue/requeue.ts";
import { bulkOptions, isUnfiltered, selectionOf } from "../bulk_options.ts";
import { changeDeliveries } from "../bulk_change.ts";
import { type Command, defineCommand, exampleFooter, withApp } from "../command.ts";
import { pluralize, printNotice } from "../output.ts";
import { printChange } from "../skipped.ts";
import { requireKnown } from "../unknown.ts";

const parser = object({ ...bulkOptions("owed dead") });

/** `owed requeue [APP]`. */
export const requeue: Command = defineCommand("requeue", parser, {
  brief: message`Retry dead deliveries.`,
  description: message`Resets dead deliveries and makes them due now. All filters must match. Without a filter, asks \
for confirmation and requeues every dead delivery. SIGTERM or SIGINT stops it after the current batch, or immediately \
while waiting for ${optionName("--rate")}.`,
  footer: exampleFooter(
    ["owed requeue ./shop/outbox.ts --fingerprint 3f2a9c1e", "retry one error group after a fix"],
    ["owed requeue ./shop/outbox.ts --receiver email.receipt --rate 20", "stay within a provider's rate limit"],
    ["owed requeue ./shop/outbox.ts --dry-run", "how many are dead"],
  ),
}, execute);

async function execute(args: InferValue<typeof parser>): Promise<number> {
  const { dryRun, json, yes, limit } = args;
  return await withApp({ app: args.app, fallback: "tables", receivers: args.receivers }, async (app) => {
    const { outbox, label } = app;
    const options = { ...await selectionOf(args), rate: args.rate };
    await requireKnown(app, args.receivers, "requeue what is owed to");
    const flags = { dryRun, yes: yes || !isUnfiltered(options) };
    const { count: requeued, skipped, code } = await changeDeliveries(app, flags, {
      action: "requeue",
      match: { deliveryIds: options.deliveryIds ?? [] },
      label: dryRun ? "deliveries counted" : "deliveries owed again",
      limit,
      run: async (more) => (await requeueDead(outbox, { ...options, ...more })).requeued,
      question: (count) =>
        `Make ${pluralize(count, "dead delivery", "dead deliveries")} of all receivers in ${label} owed again?`,
    });
    if (requeued === 0 && limit !== 0 && args.fingerprint !== undefined) {
      printNotice(`owed: no matching dead delivery has fingerprint ${args.fingerprint}`);
    }
    const what = pluralize(requeued, "delivery", "deliveries");
    const verb = dryRun ? "would be" : requeued === 1 ? "is" : "are";
    await printChange(json, { requeued, dryRun }, skipped, () => `${what} ${verb} owed again.`);
    return code;
  });
}

import { object } from "@optique/core/constructs";
import { message, optionName } from "@optique/core/message";
import type { InferValue } from "@optique/core/parser";
import { command, constant } from "@optique/core/primitives";
import type { Outbox } from "../../core.ts";
import { requeueDead, type RequeueDeadOptions } from "../../operations/requeue.ts";
import { ineligibleDeliveries, withRemainder } from "../../operations/skipped.ts";
import { bulkOptions, isUnfiltered, selectionOf } from "../bulk_options.ts";
import { type Command, defineCommand, exampleFooter, untilStopped, withApp } from "../command.ts";
import { pluralize, printNotice } from "../output.ts";
import { confirm, declined, reportShortfall } from "../confirm.ts";
import { ProgressLine } from "../progress.ts";
import { printChange } from "../skipped.ts";
import { requireKnown, warnUnknownIds } from "../unknown.ts";

/** `relay requeue [APP]`. */
const parser = command(
  "requeue",
  object({ command: constant("requeue"), ...bulkOptions("relay dead") }),
  {
    brief: message`Retry dead deliveries.`,
    description: message`Resets dead deliveries and makes them due now. All filters must match. Without a filter, asks \
for confirmation and requeues every dead delivery. SIGTERM or SIGINT stops it after the current batch, or immediately \
while waiting for ${optionName("--rate")}.`,
    footer: exampleFooter(
      ["relay requeue ./shop/outbox.ts --fingerprint 3f2a9c1e", "retry one error group after a fix"],
      ["relay requeue ./shop/outbox.ts --receiver email.receipt --rate 20", "stay within a provider's rate limit"],
      ["relay requeue ./shop/outbox.ts --dry-run", "how many are dead"],
    ),
  },
);

/** Requeues dead deliveries. */
export const requeue: Command = defineCommand("requeue", parser, execute);

async function execute(args: InferValue<typeof parser>): Promise<number> {
  const { dryRun, json, yes, limit } = args;
  return await withApp({ app: args.app, fallback: "tables", receivers: args.receivers }, async (app) => {
    const { outbox, label } = app;
    const options = await selectionOf(outbox, args);
    const { deliveryIds = [] } = options;
    await requireKnown(app, args.receivers, "requeue what is owed to");
    const { unknown, code } = await warnUnknownIds(app, { deliveryIds });
    const { answer, preview } = await confirm(outbox, !isUnfiltered(options) || yes || dryRun, async (previewing) => {
      const { requeued } = await requeueDead(outbox, { ...options, ...previewing });
      const what = pluralize(requeued, "dead delivery", "dead deliveries");
      return requeued === 0 ? null : `Make ${what} of all receivers in ${label} owed again?`;
    });
    if (answer === "declined") return declined();
    const ineligible = await ineligibleDeliveries(outbox, "requeue", { deliveryIds });
    const confirmed = { ...options, ...preview?.options, dryRun };
    const requeued = answer === "skipped"
      ? 0
      : await untilStopped(0, (signal, report) => withProgress(outbox, { ...confirmed, signal }, report));
    reportShortfall(preview, requeued);
    if (requeued === 0 && limit !== 0 && args.fingerprint !== undefined) {
      printNotice(`relay: no matching dead delivery has fingerprint ${args.fingerprint}`);
    }
    const what = pluralize(requeued, "delivery", "deliveries");
    const verb = dryRun ? "would be" : requeued === 1 ? "is" : "are";
    const skipped = withRemainder({ notFound: unknown, ...ineligible }, deliveryIds, requeued);
    await printChange(json, { requeued, dryRun }, skipped, () => `${what} ${verb} owed again.`);
    return code;
  });
}

async function withProgress(
  outbox: Outbox,
  options: RequeueDeadOptions,
  report: (requeued: number) => void,
): Promise<number> {
  using progress = new ProgressLine(options.dryRun ? "deliveries counted" : "deliveries owed again");
  const onProgress = ({ done }: { done: number }) => {
    report(done);
    progress.at(done, options.limit);
  };
  return (await requeueDead(outbox, { ...options, onProgress })).requeued;
}

import { object } from "@optique/core/constructs";
import { commandLine, message, optionName, text } from "@optique/core/message";
import { optional } from "@optique/core/modifiers";
import type { InferValue } from "@optique/core/parser";
import { command, constant, option } from "@optique/core/primitives";
import type { Outbox } from "../../core.ts";
import { requeueDead, type RequeueDeadOptions } from "../../operations/requeue.ts";
import { ineligibleDeliveries, withRemainder } from "../../operations/skipped.ts";
import {
  appArgument,
  dryRunOption,
  fingerprint,
  integerOption,
  jsonOption,
  nonEmpty,
  wordOption,
  yesOption,
} from "../options.ts";
import { type Command, defineCommand, exampleFooter, untilStopped, withApp } from "../command.ts";
import { pluralize, printNotice } from "../output.ts";
import { confirm, declined, reportShortfall } from "../confirm.ts";
import { deliveryIdOption, deliveryIdsOf, receiverOption } from "../ids.ts";
import { ProgressLine } from "../progress.ts";
import { printChange } from "../skipped.ts";
import { requireKnown, warnUnknownIds } from "../unknown.ts";

/** `relay requeue [APP]`. */
const parser = command(
  "requeue",
  object({
    command: constant("requeue"),
    app: appArgument(),
    receivers: receiverOption(message`Only deliveries to this receiver; repeatable.`),
    target: wordOption("--target", message`Only deliveries to this fan-out target.`),
    deliveryIds: deliveryIdOption(
      "--delivery-id",
      message`Only this delivery; repeatable, and ${text("-")} reads ids from the standard input.`,
    ),
    fingerprint: optional(option("--fingerprint", fingerprint, {
      description: message`Only this error group, from ${commandLine("relay dead")}.`,
    })),
    limit: integerOption("--limit", { min: 0 }, message`At most N deliveries; 0 means none.`),
    rate: integerOption("--rate", { min: 1, max: 1_000_000 }, message`At most N deliveries a second.`),
    dryRun: dryRunOption(),
    yes: yesOption(),
    json: jsonOption(),
  }),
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
  const { dryRun, json, yes, limit, rate, target } = args;
  const receivers = nonEmpty(args.receivers);
  return await withApp({ app: args.app, fallback: "tables", receivers: args.receivers }, async (app) => {
    const { outbox, label } = app;
    const deliveryIds = args.deliveryIds.length === 0 ? undefined : await deliveryIdsOf(outbox, args.deliveryIds);
    await requireKnown(app, args.receivers, "requeue what is owed to");
    const options: RequeueDeadOptions = {
      ...(receivers && { receivers }),
      ...(target !== undefined && { target }),
      ...(deliveryIds && { deliveryIds }),
      ...(args.fingerprint !== undefined && { fingerprint: args.fingerprint }),
      ...(limit !== undefined && { limit }),
      ...(rate !== undefined && { rate }),
    };
    const isAll = [receivers, target, deliveryIds, args.fingerprint].every((filter) => filter === undefined);
    const { unknown, code } = await warnUnknownIds(app, { deliveryIds: deliveryIds ?? [] });
    const { answer, preview } = await confirm(outbox, !isAll || yes || dryRun, async (previewing) => {
      const { requeued } = await requeueDead(outbox, { ...options, ...previewing });
      const what = pluralize(requeued, "dead delivery", "dead deliveries");
      return requeued === 0 ? null : `Make ${what} of all receivers in ${label} owed again?`;
    });
    if (answer === "declined") return declined();
    const ineligible = await ineligibleDeliveries(outbox, "requeue", { deliveryIds: deliveryIds ?? [] });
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

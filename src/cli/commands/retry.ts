import { object } from "@optique/core/constructs";
import { commandLine, message, optionName } from "@optique/core/message";
import type { InferValue } from "@optique/core/parser";
import { command, constant, option } from "@optique/core/primitives";
import type { Outbox } from "../../core.ts";
import { affects, describePause, listPauses } from "../../operations/pause.ts";
import { retryNow, type RetryNowOptions } from "../../operations/retry.ts";
import { ineligibleDeliveries, withRemainder } from "../../operations/skipped.ts";
import { bulkOptions, isUnfiltered, selectionOf } from "../bulk_options.ts";
import { type Command, defineCommand, exampleFooter, untilStopped, withApp } from "../command.ts";
import { confirm, declined, reportShortfall } from "../confirm.ts";
import { pluralize, printNotice, sanitize } from "../output.ts";
import { ProgressLine } from "../progress.ts";
import { printChange } from "../skipped.ts";
import { requireKnown, warnUnknownIds } from "../unknown.ts";

/** `relay retry [APP]`. */
const parser = command(
  "retry",
  object({
    command: constant("retry"),
    ...bulkOptions("relay failed"),
    includeScheduled: option("--include-scheduled", {
      description: message`Also run deliveries that are scheduled for later.`,
    }),
  }),
  {
    brief: message`Run waiting retries now.`,
    description: message`Makes failed and deferred deliveries due now, and keeps their attempts. Order, limits and \
pauses still apply. All filters must match. Asks for confirmation without a filter, or with \
${optionName("--include-scheduled")}. For dead deliveries, use ${commandLine("relay requeue")}.`,
    footer: exampleFooter(
      ["relay retry ./shop/outbox.ts --receiver webhooks --target acme", "one customer, after a fix"],
      ["relay retry ./shop/outbox.ts --fingerprint 3f2a9c1e --rate 20", "one error group, 20 a second"],
      ["relay retry ./shop/outbox.ts --dry-run", "how many are waiting"],
    ),
  },
);

/** Brings waiting retries forward. */
export const retryCommand: Command = defineCommand("retry", parser, execute);

async function execute(args: InferValue<typeof parser>): Promise<number> {
  const { dryRun, json, yes, includeScheduled } = args;
  return await withApp({ app: args.app, fallback: "tables", receivers: args.receivers }, async (app) => {
    const { outbox, label } = app;
    const options = { ...await selectionOf(outbox, args), includeScheduled };
    const { deliveryIds = [] } = options;
    await requireKnown(app, args.receivers, "retry what is owed to");
    const { unknown, code } = await warnUnknownIds(app, { deliveryIds });
    const asks = isUnfiltered(options) || includeScheduled;
    const { answer, preview } = await confirm(outbox, !asks || yes || dryRun, async (previewing) => {
      const { retried } = await retryNow(outbox, { ...options, ...previewing });
      const what = pluralize(retried, "waiting delivery", "waiting deliveries");
      return retried === 0 ? null : `Run ${what} in ${label} now${includeScheduled ? ", even if scheduled" : ""}?`;
    });
    if (answer === "declined") return declined();
    const ineligible = await ineligibleDeliveries(outbox, "retry", { deliveryIds });
    const confirmed = { ...options, ...preview?.options, dryRun };
    const retried = answer === "skipped"
      ? 0
      : await untilStopped(0, (signal, report) => withProgress(outbox, { ...confirmed, signal }, report));
    reportShortfall(preview, retried);
    if (retried === 0 && options.limit !== 0) await explainNone(outbox, options);
    await warnIfPaused(outbox, options);
    const what = pluralize(retried, "delivery", "deliveries");
    const verb = dryRun ? "would be" : retried === 1 ? "is" : "are";
    const { excluded: notWaiting = 0, ...known } = withRemainder(
      { notFound: unknown, ...ineligible },
      deliveryIds,
      retried,
    );
    await printChange(json, { retried, dryRun }, { ...known, notWaiting }, () => `${what} ${verb} due now.`);
    return code;
  });
}

async function withProgress(
  outbox: Outbox,
  options: RetryNowOptions,
  report: (retried: number) => void,
): Promise<number> {
  using progress = new ProgressLine(options.dryRun ? "deliveries counted" : "deliveries due now");
  const onProgress = ({ done }: { done: number }): void => {
    report(done);
    progress.at(done, options.limit);
  };
  return (await retryNow(outbox, { ...options, onProgress })).retried;
}

async function explainNone(outbox: Outbox, options: RetryNowOptions): Promise<void> {
  const hasScheduled = !options.includeScheduled &&
    (await retryNow(outbox, { ...options, includeScheduled: true, dryRun: true, limit: 1 })).retried > 0;
  if (hasScheduled) printNotice("relay: scheduled deliveries run early only with --include-scheduled");
}

/** Without a receiver, any pause may hold some of the deliveries. */
async function warnIfPaused(outbox: Outbox, { receivers, target }: RetryNowOptions): Promise<void> {
  const [first, ...others] = (await listPauses(outbox)).filter((pause) =>
    receivers?.some((key) => affects(pause, key, target)) ??
      (target === undefined || (pause.target ?? target) === target)
  );
  if (first === undefined) return;
  const more = others.length === 0 ? "" : ` (and ${others.length} more; see relay status)`;
  printNotice(sanitize(`relay: paused deliveries wait for relay resume: the ${describePause(first)}${more}`));
}

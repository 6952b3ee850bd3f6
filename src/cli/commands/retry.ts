import { object } from "@optique/core/constructs";
import { commandLine, message, optionName } from "@optique/core/message";
import type { InferValue } from "@optique/core/parser";
import { option } from "@optique/core/primitives";
import { coreOf, type Outbox } from "../../core.ts";
import { activePauses, affects, describePause, resumeCommandFor } from "../../operations/pause.ts";
import { retryNow, type RetryNowOptions } from "../../operations/requeue/retry.ts";
import { bulkOptions, isUnfiltered, selectionOf } from "../bulk_options.ts";
import { changeDeliveries } from "../bulk_change.ts";
import { type Command, defineCommand, exampleFooter, withApp } from "../command.ts";
import { pluralize, printNotice } from "../output.ts";
import { printChange } from "../skipped.ts";
import { requireKnown } from "../unknown.ts";
import { owedCommand } from "../../util/command_line.ts";
import { requote } from "../../util/requote.ts";
import { maskPauses } from "../../operations/inspect/masks.ts";
import { unmask } from "../../operations/shared/references.ts";

const parser = object({
  ...bulkOptions("owed failed"),
  includeScheduled: option("--include-scheduled", {
    description: message`Also run deliveries that are scheduled for later.`,
  }),
});

/** `owed retry [APP]`. */
export const retryCommand: Command = defineCommand("retry", parser, {
  brief: message`Run waiting retries now.`,
  description: message`Makes failed and deferred deliveries due now, and keeps their attempts. Order, limits and \
pauses still apply. All filters must match. Asks for confirmation without a filter, or with \
${optionName("--include-scheduled")}. For dead deliveries, use ${commandLine("owed requeue")}.`,
  footer: exampleFooter(
    ["owed retry ./shop/outbox.ts --receiver webhooks --target acme", "one customer, after a fix"],
    ["owed retry ./shop/outbox.ts --fingerprint 3f2a9c1e --rate 20", "one error group, 20 a second"],
    ["owed retry ./shop/outbox.ts --dry-run", "how many are waiting"],
  ),
}, execute);

async function execute(args: InferValue<typeof parser>): Promise<number> {
  const { dryRun, json, yes, includeScheduled } = args;
  return await withApp({ app: args.app, fallback: "tables", receivers: args.receivers }, async (app) => {
    const { outbox, label } = app;
    const options = { ...await selectionOf(args), rate: args.rate, includeScheduled };
    await requireKnown(app, args.receivers, "retry what is owed to");
    const asks = isUnfiltered(options) || includeScheduled;
    const { count: retried, skipped, code } = await changeDeliveries(app, { dryRun, yes: yes || !asks }, {
      action: "retry",
      match: { deliveryIds: options.deliveryIds ?? [] },
      label: dryRun ? "deliveries counted" : "deliveries due now",
      limit: options.limit,
      run: async (more) => (await retryNow(outbox, { ...options, ...more })).retried,
      question(count) {
        const what = pluralize(count, "waiting delivery", "waiting deliveries");
        return `Run ${what} in ${label} now${includeScheduled ? ", even if scheduled" : ""}?`;
      },
    });
    if (retried === 0 && options.limit !== 0) await explainNone(outbox, options);
    await warnIfPaused(outbox, options);
    const what = pluralize(retried, "delivery", "deliveries");
    const verb = dryRun ? "would be" : retried === 1 ? "is" : "are";
    const { excluded: notWaiting = 0, ...known } = skipped;
    await printChange(json, { retried, dryRun }, { ...known, notWaiting }, () => `${what} ${verb} due now.`);
    return code;
  });
}

async function explainNone(outbox: Outbox, options: RetryNowOptions): Promise<void> {
  const hasScheduled = !options.includeScheduled &&
    (await retryNow(outbox, { ...options, includeScheduled: true, dryRun: true, limit: 1 })).retried > 0;
  if (hasScheduled) printNotice("owed: scheduled deliveries run early only with --include-scheduled");
}

/** Warns if a pause keeps retried deliveries from starting. Without a receiver filter, any receiver's pause may. */
async function warnIfPaused(outbox: Outbox, options: RetryNowOptions): Promise<void> {
  const core = coreOf(outbox, "list the pauses");
  const { receivers, target } = await unmask(core, options, "list the pauses");
  const pauses = (await activePauses(core)).filter((pause) =>
    receivers?.some((key) => affects(pause, key, target)) ??
      (target === undefined || (pause.target ?? target) === target)
  );
  const [first] = await maskPauses(core, pauses.slice(0, 1));
  if (first === undefined) return;
  const more = pauses.length === 1 ? "" : ` (and ${pauses.length - 1} more; see "${owedCommand("status")}")`;
  printNotice(
    `owed: paused deliveries wait for "${resumeCommandFor(first)}": the ${requote(describePause(first))}${more}`,
  );
}

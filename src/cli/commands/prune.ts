import { object } from "@optique/core/constructs";
import { message, optionName } from "@optique/core/message";
import type { InferValue } from "@optique/core/parser";
import { coreOf } from "../../core.ts";
import { type Pruned, pruneEvents } from "../../operations/prune/prune.ts";
import { MAX_PRUNE_ROWS } from "../../declaration/settings.ts";
import { confirmChange } from "../bulk_change.ts";
import { type Command, defineCommand, exampleFooter, printResult, withApp } from "../command.ts";
import { pluralize } from "../output.ts";
import { appArgument, dryRunOption, durationOption, integerOption, jsonOption, yesOption } from "../options.ts";
import { exitCodes, UsageError } from "../exit_codes.ts";
import { definedOptions } from "../../util/defined_options.ts";

const parser = object({
  app: appArgument(),
  olderThan: durationOption(
    "--older-than",
    message`Delete events older than this, such as 30d, unless they have their own retention. Default: the outbox's setting (90d).`,
  ),
  limit: integerOption("--limit", { min: 0 }, message`Delete at most N events.`),
  batchRows: integerOption(
    "--batch-rows",
    { min: 1, max: MAX_PRUNE_ROWS },
    message`Events and deliveries to delete per transaction. Default: the outbox's setting (5000).`,
  ),
  dryRun: dryRunOption(),
  yes: yesOption(),
  json: jsonOption(),
});

type PruneArguments = InferValue<typeof parser>;

/** `owed prune [APP]`. */
export const prune: Command = defineCommand("prune", parser, {
  brief: message`Delete events whose retention has ended.`,
  description: message`Deletes expired events and their deliveries in short transactions, as a running relay does \
automatically. Events with owed deliveries are never deleted. Those with dead or orphaned deliveries are deleted only by \
${optionName("--older-than")} or a retention that the application sets. Without APP, ${
    optionName("--older-than")
  } is required. \
Runs no receivers. SIGTERM or SIGINT stops it after the current transaction.`,
  footer: exampleFooter(
    ["owed prune ./shop/outbox.ts --dry-run", "count expired events"],
    ["owed prune ./shop/outbox.ts --yes", "from a scheduler, where no relay runs"],
    ["owed prune ./shop/outbox.ts --older-than 30d --limit 100000", "delete a limited number, after confirmation"],
  ),
}, execute);

async function execute({ app, dryRun, yes, json, ...args }: PruneArguments): Promise<number> {
  const { olderThan, limit, batchRows } = args;
  const options = definedOptions({ olderThan, limit, batchRows });
  return await withApp({ app, fallback: "tables" }, async ({ outbox, label, kind }) => {
    if (kind === "tables" && olderThan === undefined) {
      throw new UsageError("prune requires --older-than or an application, which supplies the retention setting");
    }
    if (dryRun) return await printPruned(await pruneEvents(outbox, { ...options, dryRun }), { json, dryRun });
    let total: number | undefined;
    const change = await confirmChange<Pruned>(outbox, { yes, dryRun }, {
      run: (more, report) =>
        pruneEvents(outbox, {
          ...options,
          ...more,
          onProgress: ({ done, deliveries }) => report({ events: done, deliveries }, { done, total }),
        }),
      question(found) {
        total = found.events;
        if (found.events + found.deliveries === 0) return null;
        const deletesDead = olderThan !== undefined || coreOf(outbox, "prune events").settings.isRetentionSet;
        return `Delete ${sizeOf(found)}${deletesDead ? ", dead ones included," : ""} from ${label}?`;
      },
      nothing: { events: 0, deliveries: 0 },
      label: "events deleted",
      runsIfEmpty: true, // to finish erasures
      changed: ({ events }) => events,
    });
    return await printPruned(await change(), { json, dryRun });
  });
}

async function printPruned(pruned: Pruned, { json, dryRun }: { json: boolean; dryRun: boolean }): Promise<number> {
  await printResult(json, { ...pruned, dryRun }, () => `${dryRun ? "Would delete" : "Deleted"} ${sizeOf(pruned)}.`);
  return exitCodes.ok;
}

function sizeOf({ events, deliveries }: Pruned): string {
  return `${pluralize(events, "event", "events")} with ${pluralize(deliveries, "delivery", "deliveries")}`;
}

import { object } from "@optique/core/constructs";
import { message, optionName } from "@optique/core/message";
import type { InferValue } from "@optique/core/parser";
import { command, constant } from "@optique/core/primitives";
import type { Outbox } from "../../core.ts";
import { type Pruned, pruneEvents, type PruneEventsOptions, type PruneProgress } from "../../operations/prune.ts";
import { MAX_PRUNE_ROWS } from "../../declaration/settings.ts";
import { type Command, defineCommand, exampleFooter, printResult, untilStopped, withApp } from "../command.ts";
import { pluralize } from "../output.ts";
import { appArgument, dryRunOption, durationOption, integerOption, jsonOption, yesOption } from "../options.ts";
import { confirm, declined, reportShortfall } from "../confirm.ts";
import { exitCodes, UsageError } from "../exit_codes.ts";
import { ProgressLine } from "../progress.ts";

/** `relay prune [APP]`. */
const parser = command(
  "prune",
  object({
    command: constant("prune"),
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
  }),
  {
    brief: message`Delete events whose retention has ended.`,
    description: message`Deletes expired events and their deliveries in short transactions, as a running relay does \
automatically. Events with owed deliveries are never deleted. Without APP, ${optionName("--older-than")} is required. \
Runs no receivers. SIGTERM or SIGINT stops it after the current transaction.`,
    footer: exampleFooter(
      ["relay prune ./shop/outbox.ts --dry-run", "count expired events"],
      ["relay prune ./shop/outbox.ts --yes", "from a scheduler, where no relay runs"],
      ["relay prune ./shop/outbox.ts --older-than 30d --limit 100000", "delete a limited number, after confirmation"],
    ),
  },
);

type PruneArguments = InferValue<typeof parser>;

/** Deletes expired events and prints the counts. */
export const prune: Command = defineCommand("prune", parser, execute);

async function execute({ app, dryRun, yes, json, ...args }: PruneArguments): Promise<number> {
  const { olderThan, limit, batchRows } = args;
  const options = {
    ...(olderThan === undefined ? {} : { olderThan }),
    ...(limit === undefined ? {} : { limit }),
    ...(batchRows === undefined ? {} : { batchRows }),
  };
  return await withApp({ app, fallback: "tables" }, async ({ outbox, label, kind }) => {
    if (kind === "tables" && olderThan === undefined) {
      throw new UsageError("prune requires --older-than or an application, which supplies the retention setting");
    }
    if (dryRun) return await printPruned(await pruneEvents(outbox, { ...options, dryRun }), { json, dryRun });
    let all: number | undefined;
    const { answer, preview } = await confirm(outbox, yes, async (previewing) => {
      const found = await pruneEvents(outbox, { ...options, ...previewing });
      all = found.events;
      return found.events + found.deliveries === 0
        ? null
        : `Delete ${sizeOf(found)}, dead ones included, from ${label}?`;
    });
    if (answer === "declined") return declined();
    const confirmed = { ...options, ...preview?.options };
    const pruned = answer === "skipped"
      ? NOTHING
      : await untilStopped(NOTHING, (signal, report) => withProgress(outbox, { ...confirmed, signal }, all, report));
    reportShortfall(preview, pruned.events);
    return await printPruned(pruned, { json, dryRun });
  });
}

const NOTHING: Pruned = { events: 0, deliveries: 0 };

async function withProgress(
  outbox: Outbox,
  options: PruneEventsOptions,
  all: number | undefined,
  report: (pruned: Pruned) => void,
): Promise<Pruned> {
  using progress = new ProgressLine("events deleted");
  const onProgress = ({ done, deliveries }: PruneProgress) => {
    report({ events: done, deliveries });
    progress.at(done, all);
  };
  return await pruneEvents(outbox, { ...options, onProgress });
}

async function printPruned(pruned: Pruned, { json, dryRun }: { json: boolean; dryRun: boolean }): Promise<number> {
  await printResult(json, { ...pruned, dryRun }, () => `${dryRun ? "Would delete" : "Deleted"} ${sizeOf(pruned)}.`);
  return exitCodes.ok;
}

function sizeOf({ events, deliveries }: Pruned): string {
  return `${pluralize(events, "event", "events")} with ${pluralize(deliveries, "delivery", "deliveries")}`;
}

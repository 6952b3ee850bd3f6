import { object } from "@optique/core/constructs";
import { commandLine, message, optionName, text } from "@optique/core/message";
import { multiple, optional } from "@optique/core/modifiers";
import type { InferValue } from "@optique/core/parser";
import { option } from "@optique/core/primitives";
import { choice, string } from "@optique/core/valueparser";
import { coreOf, type Outbox } from "../../core.ts";
import {
  type DeliveryPage,
  listDeliveries,
  type ListDeliveriesOptions,
  LISTED_STATUSES,
  type ListedDelivery,
  matchingIds,
} from "../../operations/inspect/list_deliveries.ts";
import { type Command, defineCommand, exampleFooter, printResult, withApp } from "../command.ts";
import { deliveryIdOption, deliveryIdsOf, oneIdOption, receiverOption } from "../ids.ts";
import {
  appArgument,
  fingerprint,
  integerOption,
  jsonOption,
  nonEmpty,
  targetOption,
  timeOption,
  wordOption,
} from "../options.ts";
import { ageOf, errorLineOf, printLines, printNotice } from "../output.ts";
import { requireChronological } from "../period.ts";
import { ProgressLine } from "../progress.ts";
import { formatTable } from "../table.ts";
import { warnUnknownIds, warnUnknownReceivers } from "../unknown.ts";
import { definedOptions } from "../../util/defined_options.ts";

const DEFAULT_LIMIT = 20;
const PAGE_ROWS = 1000;

const parser = object({
  app: appArgument(),
  statuses: multiple(option("--status", choice(LISTED_STATUSES, { metavar: "STATUS", caseInsensitive: true }), {
    description: message`Only this status; repeatable. One of ${text(LISTED_STATUSES.join(", "))}.`,
  })),
  receivers: receiverOption(message`Only deliveries to this receiver; repeatable.`),
  target: targetOption(message`Only deliveries to this fan-out target.`),
  key: wordOption("--key", message`Only deliveries of events with this key.`),
  eventId: oneIdOption("--event-id", "event", message`Only deliveries of this event.`),
  deliveryIds: deliveryIdOption(
    "--delivery-id",
    message`Only this delivery; repeatable, and ${text("-")} reads ids from the standard input.`,
  ),
  error: optional(option("--error", string({ metavar: "TEXT", pattern: /\S/ }), {
    description: message`Only if the last error contains this text, in any case.`,
  })),
  fingerprint: optional(option("--fingerprint", fingerprint, {
    description: message`Only this error group, from ${commandLine("owed failed")} or ${commandLine("owed dead")}.`,
  })),
  since: timeOption("--since", message`Only from this time on: an age, or an ISO date (default UTC).`),
  until: timeOption("--until", message`Only before this time.`),
  after: oneIdOption("--after", "delivery", message`Continue from the cursor that an earlier run printed.`),
  limit: integerOption("--limit", { min: 1 }, message`At most N. Default: 20, or all with ${optionName("--ids")}.`),
  onlyIds: option("--ids", { description: message`Print only the ids, one per line, for another command.` }),
  json: jsonOption(),
});

/** `owed deliveries [APP]`. */
export const deliveriesCommand: Command = defineCommand("deliveries", parser, {
  brief: message`List deliveries by status, receiver, target, key, error or time.`,
  description: message`Lists deliveries, newest first. All filters must match. A delivery's time is when it was \
settled or, if it is still owed, when it became owed. No payload is shown. A table on a terminal, JSON elsewhere.`,
  footer: exampleFooter(
    ["owed deliveries ./shop/outbox.ts --target acme --status failed", "one customer's failed deliveries"],
    ["owed deliveries ./shop/outbox.ts --status dead --since 2h", "what died in the last two hours"],
    ["owed deliveries ./shop/outbox.ts --key order-17", "what happened to one order"],
    [
      "owed deliveries ./shop/outbox.ts --status dead --error timeout --ids | owed requeue ./shop/outbox.ts --delivery-id -",
      "requeue the dead deliveries that timed out",
    ],
  ),
}, execute);

async function execute(args: InferValue<typeof parser>): Promise<number> {
  const { target, key, eventId, error, fingerprint, since, until, after, onlyIds, json } = args;
  requireChronological(args);
  return await withApp({ app: args.app, fallback: "tables" }, async (app) => {
    const deliveryIds = args.deliveryIds.length === 0 ? undefined : await deliveryIdsOf(args.deliveryIds);
    const lists = { statuses: nonEmpty(args.statuses), receivers: nonEmpty(args.receivers), deliveryIds };
    const filters = definedOptions({ ...lists, target, key, eventId, error, fingerprint, since, until, after });
    await warnUnknownReceivers(app, args.receivers);
    const { deliveries, ids, next } = onlyIds && args.limit === undefined
      ? await readAllIds(app.outbox, filters)
      : await readPages(app.outbox, filters, args.limit ?? DEFAULT_LIMIT);
    // A deleted event can still have deliveries.
    const eventIds = eventId !== undefined && ids.length === 0 ? [eventId] : [];
    const { code } = await warnUnknownIds(app, { eventIds, deliveryIds: deliveryIds ?? [] });
    if (onlyIds) {
      if (json || ids.length > 0) await printLines(json ? JSON.stringify(ids) : ids);
      if (next !== null) printNotice(`owed: more deliveries match; add --after ${next}`);
    } else {
      const more = next === null ? [] : [`For older deliveries, add --after ${next}`];
      await printResult(
        json,
        { deliveries, ...next && { next } },
        (width) => [...textOf(deliveries, Date.now(), width), ...more],
      );
    }
    return code;
  });
}

/** What the command found. `deliveries` is empty if only the ids were read. */
interface Found extends DeliveryPage {
  readonly ids: string[];
}

async function readAllIds(outbox: Outbox, options: ListDeliveriesOptions): Promise<Found> {
  using progress = new ProgressLine("deliveries found");
  const ids = await matchingIds(coreOf(outbox, "list deliveries"), options, ({ done }) => progress.at(done));
  return { deliveries: [], next: null, ids };
}

/** Reads pages until it has `limit` deliveries or none are left. */
async function readPages(outbox: Outbox, options: ListDeliveriesOptions, limit: number): Promise<Found> {
  using progress = new ProgressLine("deliveries found");
  const deliveries: ListedDelivery[] = [];
  for (let { after } = options;;) {
    const page = await listDeliveries(outbox, {
      ...options,
      after,
      limit: Math.min(PAGE_ROWS, limit - deliveries.length),
    });
    deliveries.push(...page.deliveries);
    if (page.next === null || deliveries.length === limit) {
      return { deliveries, ids: deliveries.map(({ id }) => id), next: page.next };
    }
    after = page.next;
    progress.at(deliveries.length);
  }
}

/** The deliveries as a table. */
export function textOf(deliveries: readonly ListedDelivery[], now: number, width?: number): string[] {
  if (deliveries.length === 0) return ["No deliveries found."];
  const errors = deliveries.map(({ lastError }) => lastError);
  return formatTable(
    ["id", "status", "receiver", "target", "key", "tries", "ago"],
    deliveries.map(({ id, status, receiverKey, target, key, attempts, maxAttempts, completedAt, owedSince }) => [
      id,
      status,
      receiverKey,
      target || null,
      key,
      `${attempts}/${maxAttempts}`,
      ageOf(completedAt ?? owedSince, now),
    ]),
    {
      width,
      shrinks: [1, 2, 3, 4],
      pasted: [2, 3, 4],
      ...errors.some((error) => error !== null) && { sentences: ["error", ...errors.map(errorLineOf)] },
    },
  );
}

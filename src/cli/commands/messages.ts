import { object, or } from "@optique/core/constructs";
import { commandLine, message, optionName, text } from "@optique/core/message";
import { multiple, optional } from "@optique/core/modifiers";
import type { InferValue } from "@optique/core/parser";
import { command, constant, option } from "@optique/core/primitives";
import { choice, string } from "@optique/core/valueparser";
import type { Outbox } from "../../core.ts";
import {
  type DeadMessageGroup,
  deadMessages,
  discardMessages,
  replayMessages,
  type ReplayMessagesOptions,
} from "../../operations/messages/dead_messages.ts";
import { unknownMessageIds } from "../../operations/inspect/lookups.ts";
import { LISTED_STATES, type ListedMessage, listMessages } from "../../operations/messages/list_messages.ts";
import type { OwedState } from "../../operations/messages/inbox_queries.ts";
import { DISCARDABLE_STATES, discardOwedMessages, retryMessages } from "../../operations/messages/owed_messages.ts";
import { type Gap, reconcileMessages } from "../../operations/messages/reconcile.ts";
import { type BlockingMessage, unblockMessages } from "../../operations/messages/unblock_messages.ts";
import { DEAD_REASONS } from "../../storage/contract/inbox.ts";
import {
  appArgument,
  dryRunOption,
  exactValue,
  fingerprint,
  integerOption,
  jsonOption,
  nonEmpty,
  timeOption,
  wordOption,
  yesOption,
} from "../options.ts";
import { confirmChange } from "../bulk_change.ts";
import { type Command, defineCommand, exampleFooter, printResult, withApp } from "../command.ts";
import { ageOf, errorLineOf, pluralize, printNotice } from "../output.ts";
import { exitCodes, UsageError } from "../exit_codes.ts";
import { printChange } from "../skipped.ts";
import { formatTable } from "../table.ts";
import { definedOptions } from "../../util/defined_options.ts";

const named = {
  app: appArgument(),
  consumers: multiple(option("--consumer", string({ metavar: "NAME", pattern: /\S/ }), {
    description: message`Only this consumer's messages; repeatable.`,
  })),
  messageIds: multiple(option("--message-id", exactValue("ID"), {
    description: message`Only this message; repeatable.`,
  })),
  key: optional(option("--key", exactValue("KEY"), { description: message`Only messages with this key.` })),
  json: jsonOption(),
};
const which = {
  ...named,
  topic: wordOption("--topic", message`Only messages of this topic.`),
  error: optional(option("--error", string({ metavar: "TEXT", pattern: /\S/ }), {
    description: message`Only if the last error contains this text, in any case.`,
  })),
  fingerprint: optional(option("--fingerprint", fingerprint, {
    description: message`Only this error group, from the dashboard.`,
  })),
  since: timeOption("--since", message`Only messages from this time on: an age, or an ISO date (default UTC).`),
  until: timeOption("--until", message`Only messages up to this time.`),
};
const reasons = multiple(option("--reason", choice(DEAD_REASONS, { metavar: "REASON", caseInsensitive: true }), {
  description: message`Only messages that died for this reason; repeatable.`,
}));
const changing = {
  limit: integerOption("--limit", { min: 0 }, message`At most N messages; 0 means none.`),
  dryRun: dryRunOption(),
  yes: yesOption(),
};
const all = message`Without a filter other than a time, it selects everything and asks for confirmation.`;

const list = command(
  "list",
  object({
    action: constant("list"),
    ...which,
    statuses: multiple(option("--status", choice(LISTED_STATES, { metavar: "STATUS", caseInsensitive: true }), {
      description: message`Only this status; repeatable. One of ${text(LISTED_STATES.join(", "))}.`,
    })),
    after: wordOption("--after", message`Continue from the cursor that an earlier run printed.`),
    limit: integerOption("--limit", { min: 1, max: 1000 }, message`At most N. Default: 20.`),
  }),
  {
    brief: message`List the messages that consumers have not processed.`,
    description: message`Lists dead messages and then the others, each newest first. All filters must match. No \
payload is shown. A table on a terminal, JSON elsewhere.`,
    footer: exampleFooter(
      ["owed messages list ./shop/outbox.ts --consumer crm --key user-17", "what one key waits for"],
    ),
  },
);

const retry = command(
  "retry",
  object({ action: constant("retry"), ...which, ...changing }),
  {
    brief: message`Retry parked messages now.`,
    description: message`Makes them due now, whether they failed or were postponed. They keep their attempts, and \
those that wait for an earlier one of their key keep waiting. ${all}`,
    footer: exampleFooter(["owed messages retry ./shop/outbox.ts --consumer crm", "once the outage is over"]),
  },
);

const dead = command(
  "dead",
  object({ action: constant("dead"), ...which, reasons }),
  {
    brief: message`Show messages that consumers could not process, and why.`,
    description: message`Groups dead messages by consumer, topic and reason; the example is the one that died last. A \
table on a terminal, JSON elsewhere.`,
    footer: exampleFooter(["owed messages dead ./shop/outbox.ts --since 1h", "what died in the last hour"], [
      "owed show ./shop/outbox.ts --message-id evt_1042 --payload",
      "read one before discarding it",
    ]),
  },
);

const replay = command(
  "replay",
  object({ action: constant("replay"), ...which, ...changing, reasons }),
  {
    brief: message`Retry dead messages.`,
    description: message`Resets their attempts and makes them due now. ${all}`,
    footer: exampleFooter(
      ["owed messages replay ./shop/outbox.ts --consumer billing --reason mismatched", "once the handler is fixed"],
    ),
  },
);

const discard = command(
  "discard",
  object({
    action: constant("discard"),
    ...which,
    ...changing,
    reasons,
    status: optional(option("--status", choice(DISCARDABLE_STATES, { metavar: "STATUS", caseInsensitive: true }), {
      description: message`Messages in this status, instead of dead ones. One of ${
        text(DISCARDABLE_STATES.join(", "))
      }.`,
    })),
  }),
  {
    brief: message`Delete dead messages, or give up on others.`,
    description: message`This cannot be undone. The inbox keeps their ids for deduplication. ${all} With ${
      optionName("--status")
    }, it asks unless you name the messages.`,
    footer: exampleFooter(
      ["owed messages discard ./shop/outbox.ts --reason unparseable --until 30d", "delete old unparseable messages"],
      ["owed messages discard ./shop/outbox.ts --status gap --message-id evt_1042", "a gap whose work was done"],
    ),
  },
);

const reconcile = command(
  "reconcile",
  object({ action: constant("reconcile"), ...which, ...changing }),
  {
    brief: message`List and retry messages whose external work was interrupted.`,
    description:
      message`A gap is a message that was claimed, and not recorded as processed before its claim lapsed: its \
process died before or after doing the work, so check which before retrying. ${all}`,
    footer: exampleFooter(
      ["owed messages reconcile ./shop/outbox.ts --dry-run", "list them"],
      ["owed messages reconcile ./shop/outbox.ts --consumer notification", "try them again"],
    ),
  },
);

const unblock = command(
  "unblock",
  object({ action: constant("unblock"), ...named, ...changing }),
  {
    brief: message`List blocked keys, and let their waiting messages go first.`,
    description: message`A parked message of an ordered consumer holds back the later ones of its key. This lets them \
run in their order. The parked message keeps its retries, and so may run after them. Without ${
      optionName("--key")
    } and ${optionName("--message-id")} it asks for confirmation.`,
    footer: exampleFooter(
      ["owed messages unblock ./shop/outbox.ts --dry-run", "list the blocked keys, and why"],
      ["owed messages unblock ./shop/outbox.ts --consumer crm --key user-17", "let one key go on"],
    ),
  },
);

const parser = or(list, dead, retry, replay, discard, reconcile, unblock);

type Arguments = InferValue<typeof parser>;

/** `owed messages list|dead|retry|replay|discard|reconcile|unblock [APP]`. */
export const messages: Command = defineCommand("messages", parser, {
  brief: message`Manage consumers' parked and dead messages, gaps and blocked keys.`,
  description: message`Each subcommand has its own help, such as ${commandLine("owed messages dead --help")}.`,
}, execute);

async function execute(args: Arguments): Promise<number> {
  return await withApp({ app: args.app, fallback: "tables" }, async ({ outbox, label }) => {
    const { consumers, messageIds } = args;
    const ofReasons = "reasons" in args ? args.reasons : [];
    const filters = definedOptions({
      consumers: nonEmpty(consumers),
      messageIds: nonEmpty(messageIds),
      reasons: nonEmpty(ofReasons),
      key: args.key,
      ...args.action !== "unblock" && { topic: args.topic, error: args.error, fingerprint: args.fingerprint },
    });
    const options = {
      ...filters,
      ...args.action !== "unblock" && definedOptions({ since: args.since, until: args.until }),
    };
    if (args.action === "list") {
      const paging = definedOptions({ statuses: nonEmpty(args.statuses), after: args.after, limit: args.limit });
      const { messages, next } = await listMessages(outbox, { ...options, ...paging });
      const more = next === null ? [] : [`For more messages, add --after ${next}`];
      const document = { messages, ...next && { next } };
      await printResult(args.json, document, (width) => [...listText(messages, Date.now(), width), ...more]);
      return exitCodes.ok;
    }
    if (args.action === "dead") {
      const groups = await deadMessages(outbox, options);
      const count = groups.reduce((sum, group) => sum + group.count, 0);
      await printResult(args.json, { count, groups }, (width) => deadText(groups, Date.now(), width));
      return exitCodes.ok;
    }
    const { dryRun, yes, limit, json } = args;
    const status = args.action === "discard" ? args.status : undefined;
    if (status && ofReasons.length > 0) throw new UsageError("Only dead messages have a --reason; leave out --status");
    const action = status ? "discardOwed" : args.action;
    // Giving up an order, or messages that may still succeed, is for good, so naming a consumer is not enough.
    const isNarrowed = action === "unblock"
      ? args.key !== undefined || messageIds.length > 0
      : action === "discardOwed"
      ? messageIds.length > 0
      : Object.keys(filters).length > 0;
    const quoted = (names: readonly string[]) => names.map((name) => `"${name}"`).join(", ");
    const { one, many, verb, key, result } = WORDING[action];
    const limited = definedOptions({ ...options, limit, statuses: status && [status] });
    const change = await confirmChange<Changed>(outbox, { dryRun, yes: yes || isNarrowed }, {
      run: (more, report) =>
        changeBy(action, outbox, {
          ...limited,
          ...more,
          onProgress: ({ done }) => report({ count: done }, { done, total: limit }),
        }),
      question: ({ count }) =>
        count === 0
          ? null
          : `${verb} ${pluralize(count, one, many)} of ${quoted(consumers) || "all consumers"} in ${label}?`,
      nothing: { count: 0 },
      label: "messages",
      changed: ({ count }) => count,
    });
    const states = action === "retry" ? ["parked" as const] : status && [status];
    const missing = await unknownMessageIds(outbox, WORDING[action].selects, messageIds, nonEmpty(consumers), states);
    const { count, gaps, messages } = await change();
    const skipped = { notFound: new Set(missing).size };
    await printChange(
      json,
      { [key]: count, dryRun, ...gaps && { gaps }, ...messages && { messages } },
      skipped,
      (width) => {
        const tense = dryRun ? "would be" : count === 1 ? "is" : "are";
        const line = `${pluralize(count, one, many)} ${tense} ${result}.`;
        if (messages && messages.length > 0) return [...blockingText(messages, Date.now(), width), line];
        return gaps && gaps.length > 0 ? [...gapText(gaps, Date.now(), width), line] : line;
      },
    );
    // Point at the consumer name only if no other filter or limit explains the empty result.
    const isConsumerUnmatched = count === 0 && limit !== 0 && consumers.length > 0 && Object.keys(options).length === 1;
    const isKeyUnmatched = count === 0 && limit !== 0 && action === "unblock" && "key" in options;
    if (missing.length === 0 && !isConsumerUnmatched && !isKeyUnmatched) return exitCodes.ok;
    const whose = consumers.length === 0 ? "" : ` of ${quoted(consumers)}`;
    const ids = missing.length === 0 ? "" : ` with the id ${quoted(missing)}`;
    const what = action === "unblock" ? "such blocking message" : status ? `${status} message` : one;
    const isEarly = action === "retry" && missing.length === 0;
    printNotice(`owed: there is no ${what}${whose}${ids}${isEarly ? " that is not due already" : ""}`);
    return missing.length > 0 ? exitCodes.negative : exitCodes.ok;
  });
}

/** `key` names the count in JSON, and `selects` the rows that the action applies to. */
const WORDING = {
  retry: {
    one: "parked message",
    many: "parked messages",
    verb: "Bring forward",
    result: "due now",
    key: "retried",
    selects: "owed",
  },
  discardOwed: {
    one: "unprocessed message",
    many: "unprocessed messages",
    verb: "Delete",
    result: "deleted",
    key: "discarded",
    selects: "owed",
  },
  replay: {
    one: "dead message",
    many: "dead messages",
    verb: "Try again",
    result: "tried again",
    key: "replayed",
    selects: "dead",
  },
  discard: {
    one: "dead message",
    many: "dead messages",
    verb: "Delete",
    result: "deleted",
    key: "discarded",
    selects: "dead",
  },
  reconcile: { one: "gap", many: "gaps", verb: "Try again", result: "tried again", key: "reconciled", selects: "gaps" },
  unblock: {
    one: "blocked key",
    many: "blocked keys",
    verb: "Unblock",
    result: "unblocked",
    key: "unblocked",
    selects: "blocking",
  },
} as const;

interface Changed {
  readonly count: number;
  /** Set only by a `reconcile` that was not interrupted. */
  readonly gaps?: readonly Gap[];
  /** The same for `unblock`. */
  readonly messages?: readonly BlockingMessage[];
}

async function changeBy(
  action: keyof typeof WORDING,
  outbox: Outbox,
  options: ReplayMessagesOptions & { readonly statuses?: readonly OwedState[] },
): Promise<Changed> {
  if (action === "unblock") {
    const { unblocked, messages } = await unblockMessages(outbox, options);
    return { count: unblocked, messages };
  }
  if (action === "reconcile") {
    const { reconciled, gaps } = await reconcileMessages(outbox, options);
    return { count: reconciled, gaps };
  }
  const changes = {
    retry: retryMessages,
    replay: replayMessages,
    discard: discardMessages,
    discardOwed: discardOwedMessages,
  };
  return { count: await changes[action](outbox, options) };
}

/** The listed messages as a table. */
function listText(messages: readonly ListedMessage[], now: number, width?: number): string[] {
  if (messages.length === 0) return ["No messages found."];
  const errors = messages.map(({ lastError }) => lastError);
  return formatTable(
    ["consumer", "message", "status", "topic", "key", "tries", "ago"],
    messages.map(({ consumer, messageId, state, topic, key, attempts, receivedAt, diedAt }) => [
      consumer,
      messageId,
      state,
      topic,
      key,
      String(attempts),
      ageOf(diedAt ?? receivedAt, now),
    ]),
    {
      width,
      shrinks: [3, 4],
      pasted: [0, 1, 4],
      ...errors.some((error) => error !== null) && { sentences: ["error", ...errors.map(errorLineOf)] },
    },
  );
}

/** The groups as a table. */
export function deadText(groups: readonly DeadMessageGroup[], now: number, width?: number): string[] {
  if (groups.length === 0) return ["No message is dead."];
  const sentences = ["error", ...groups.map(({ example }) => errorLineOf(example.error))];
  return formatTable(
    ["consumer", "topic", "reason", "count", "first", "last"],
    groups.map(({ consumer, topic, reason, count, firstAt, lastAt }) => [
      consumer,
      topic,
      reason,
      String(count),
      ageOf(firstAt, now),
      ageOf(lastAt, now),
    ]),
    { width, shrinks: [1], pasted: [0], sentences },
  );
}

/** The messages that block a key, as a table. */
function blockingText(messages: readonly BlockingMessage[], now: number, width?: number): string[] {
  const sentences = ["error", ...messages.map(({ error }) => errorLineOf(error))];
  return formatTable(
    ["consumer", "key", "waiting", "behind message", "since"],
    messages.map(({ consumer, key, waiting, messageId, receivedAt }) => [
      consumer,
      key,
      String(waiting),
      messageId,
      ageOf(receivedAt, now),
    ]),
    { width, pasted: [0, 1, 3], sentences },
  );
}

/** The gaps as a table. */
export function gapText(gaps: readonly Gap[], now: number, width?: number): string[] {
  return formatTable(
    ["consumer", "message", "topic", "key", "claimed"],
    gaps.map(({ consumer, messageId, topic, key, claimedAt }) => [
      consumer,
      messageId,
      topic,
      key,
      `${ageOf(claimedAt, now)} ago`,
    ]),
    { width, shrinks: [2, 3], pasted: [0, 1, 3] },
  );
}

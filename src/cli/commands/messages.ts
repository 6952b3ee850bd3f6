import { object, or } from "@optique/core/constructs";
import { commandLine, message, optionName } from "@optique/core/message";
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
import { type Gap, reconcileMessages } from "../../operations/messages/reconcile.ts";
import { type BlockingMessage, unblockMessages } from "../../operations/messages/unblock_messages.ts";
import { DEAD_REASONS } from "../../storage/contract/inbox.ts";
import {
  appArgument,
  dryRunOption,
  exactValue,
  integerOption,
  jsonOption,
  nonEmpty,
  timeOption,
  yesOption,
} from "../options.ts";
import { confirmChange } from "../bulk_change.ts";
import { type Command, defineCommand, exampleFooter, printResult, withApp } from "../command.ts";
import { ageOf, errorLineOf, pluralize, printNotice } from "../output.ts";
import { exitCodes } from "../exit_codes.ts";
import { printChange } from "../skipped.ts";
import { formatTable } from "../table.ts";
import { definedOptions } from "../../util/defined_options.ts";

const which = {
  app: appArgument(),
  consumers: multiple(option("--consumer", string({ metavar: "NAME", pattern: /\S/ }), {
    description: message`Only this consumer's messages; repeatable.`,
  })),
  messageIds: multiple(option("--message-id", exactValue("ID"), {
    description: message`Only this message; repeatable.`,
  })),
  since: timeOption("--since", message`Only messages from this time on: an age, or an ISO date (default UTC).`),
  until: timeOption("--until", message`Only messages up to this time.`),
  json: jsonOption(),
};
const reasons = multiple(option("--reason", choice(DEAD_REASONS, { metavar: "REASON", caseInsensitive: true }), {
  description: message`Only messages that died for this reason; repeatable.`,
}));
const changing = {
  ...which,
  limit: integerOption("--limit", { min: 0 }, message`At most N messages; 0 means none.`),
  dryRun: dryRunOption(),
  yes: yesOption(),
};
const all = message`Without ${optionName("--consumer")}, ${optionName("--message-id")} and ${
  optionName("--reason")
} it selects everything and asks for confirmation.`;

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
  object({ action: constant("replay"), ...changing, reasons }),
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
  object({ action: constant("discard"), ...changing, reasons }),
  {
    brief: message`Delete dead messages.`,
    description: message`This cannot be undone. The inbox keeps their ids for deduplication. ${all}`,
    footer: exampleFooter(
      ["owed messages discard ./shop/outbox.ts --reason unparseable --until 30d", "delete old unparseable messages"],
    ),
  },
);

const reconcile = command(
  "reconcile",
  object({ action: constant("reconcile"), ...changing }),
  {
    brief: message`List and retry messages whose external work was interrupted.`,
    description:
      message`A gap is a message that was claimed, and not recorded as processed before its claim lapsed: its \
process died before or after doing the work, so check which before retrying. Without ${optionName("--consumer")} and ${
        optionName("--message-id")
      } it selects everything and asks for confirmation.`,
    footer: exampleFooter(
      ["owed messages reconcile ./shop/outbox.ts --dry-run", "list them"],
      ["owed messages reconcile ./shop/outbox.ts --consumer notification", "try them again"],
    ),
  },
);

const { since: _since, until: _until, ...untimed } = changing;
const unblock = command(
  "unblock",
  object({
    action: constant("unblock"),
    ...untimed,
    key: optional(option("--key", exactValue("KEY"), { description: message`Only this key.` })),
  }),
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

const parser = or(dead, replay, discard, reconcile, unblock);

type Arguments = InferValue<typeof parser>;

/** `owed messages dead|replay|discard|reconcile|unblock [APP]`. */
export const messages: Command = defineCommand("messages", parser, {
  brief: message`Manage consumers' dead messages, gaps and blocked keys.`,
  description: message`Each subcommand has its own help, such as ${commandLine("owed messages dead --help")}.`,
}, execute);

async function execute(args: Arguments): Promise<number> {
  return await withApp({ app: args.app, fallback: "tables" }, async ({ outbox, label }) => {
    const { consumers, messageIds } = args;
    const ofReasons = "reasons" in args ? args.reasons : [];
    const lists = { consumers: nonEmpty(consumers), messageIds: nonEmpty(messageIds), reasons: nonEmpty(ofReasons) };
    const options = definedOptions(
      args.action === "unblock" ? { ...lists, key: args.key } : { ...lists, since: args.since, until: args.until },
    );
    if (args.action === "dead") {
      const groups = await deadMessages(outbox, options);
      const count = groups.reduce((sum, group) => sum + group.count, 0);
      await printResult(args.json, { count, groups }, (width) => deadText(groups, Date.now(), width));
      return exitCodes.ok;
    }
    const { action, dryRun, yes, limit, json } = args;
    // Unblocking gives up an order for good, so naming a consumer is not enough.
    const isAll = args.action === "unblock"
      ? args.key === undefined && messageIds.length === 0
      : consumers.length + messageIds.length + ofReasons.length === 0;
    const quoted = (names: readonly string[]) => names.map((name) => `"${name}"`).join(", ");
    const { one, many, verb, key, result } = WORDING[action];
    const limited = definedOptions({ ...options, limit });
    const change = await confirmChange<Changed>(outbox, { dryRun, yes: yes || !isAll }, {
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
    const missing = await unknownMessageIds(
      outbox,
      WORDING[action].selects,
      messageIds,
      nonEmpty(consumers),
    );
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
    const isKeyUnmatched = count === 0 && limit !== 0 && "key" in options;
    if (missing.length === 0 && !isConsumerUnmatched && !isKeyUnmatched) return exitCodes.ok;
    const whose = consumers.length === 0 ? "" : ` of ${quoted(consumers)}`;
    const ids = missing.length === 0 ? "" : ` with the id ${quoted(missing)}`;
    printNotice(`owed: there is no ${action === "unblock" ? "such blocking message" : one}${whose}${ids}`);
    return missing.length > 0 ? exitCodes.negative : exitCodes.ok;
  });
}

/** `key` names the count in JSON, and `selects` the rows that the action applies to. */
const WORDING = {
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
  options: ReplayMessagesOptions,
): Promise<Changed> {
  if (action === "unblock") {
    const { unblocked, messages } = await unblockMessages(outbox, options);
    return { count: unblocked, messages };
  }
  if (action === "reconcile") {
    const { reconciled, gaps } = await reconcileMessages(outbox, options);
    return { count: reconciled, gaps };
  }
  return { count: await (action === "replay" ? replayMessages : discardMessages)(outbox, options) };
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

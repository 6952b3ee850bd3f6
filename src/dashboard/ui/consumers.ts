// What the overview and the list of messages show of consumers as a whole.
import { html } from "hono/html";
import { applicableMessageActions } from "../../operations/messages/applicable_actions.ts";
import type { MessageCounts } from "../../operations/messages/inbox_queries.ts";
import type { ListedState } from "../../operations/messages/list_messages.ts";
import { type Blocker, firstBlockers } from "../../operations/summaries/blocked_messages.ts";
import { definedOptions } from "../../util/defined_options.ts";
import type { PageContext } from "../request.ts";
import {
  badge,
  card,
  code,
  type Content,
  type Html,
  link,
  muted,
  note,
  table,
  tally,
  type Tone,
} from "./components.ts";
import { plural } from "./format.ts";
import { messageButtons, messageLink } from "./message_actions.ts";

const COLUMNS = { Consumer: "", Parked: "number", Waiting: "number", Gaps: "number", Dead: "number" };
const MAX_NAMED_KEYS = 3;

/** The consumers that have unprocessed messages. Each count links to its messages. */
export function consumersTable(consumers: readonly MessageCounts[]): Content {
  const rows = consumers.map((counts) => {
    const { consumer } = counts;
    const count = (status: ListedState, tone?: Tone): Html =>
      counts[status] === 0 ? tally(0) : link(tally(counts[status], tone), "messages", { consumer, status });
    return [
      link(consumer, "messages", { consumer }),
      count("parked", "warn"),
      count("waiting"),
      count("gap", "bad"),
      count("dead", "bad"),
    ];
  });
  return rows.length > 0 && card("Consumers", table(COLUMNS, rows), link("All messages", "messages"));
}

/** Links to the consumers' messages, if any are parked, dead or gaps. */
export function unprocessedLink(consumers: readonly MessageCounts[]): Content {
  const sum = (state: ListedState): number => consumers.reduce((total, counts) => total + counts[state], 0);
  const failed = sum("parked") + sum("dead");
  return [
    failed > 0 && link(plural(failed, "parked or dead message"), "messages"),
    sum("gap") > 0 && link(plural(sum("gap"), "gap"), "messages", { status: "gap" }),
  ];
}

/** One banner for each consumer whose messages wait behind an unprocessed one. */
export async function blockedConsumerBanners(
  { outbox }: PageContext,
  consumers: readonly MessageCounts[],
): Promise<Html[]> {
  const banners: Html[] = [];
  for (const { consumer } of consumers.filter(({ waiting }) => waiting > 0)) {
    const { blockers, isPartial } = await firstBlockers(outbox, { consumers: [consumer] });
    if (blockers.length === 0) continue;
    const named = blockers.slice(0, MAX_NAMED_KEYS).map((blocker, index) => [
      index > 0 && ", ",
      messageLink(blocker, code(blocker.key)),
    ]);
    const end = blockers.length > named.length ? ", and more." : ".";
    const text = [` has ${blockedCount(blockers, isPartial)}: `, named, end];
    const all = link("See messages", "messages", { consumer });
    banners.push(html`<div class="banner bad"><p>Consumer <strong>${consumer}</strong>${text}</p>${all}</div>`);
  }
  return banners;
}

/** The blocked keys of the consumer and key that the request names, if any, with their repairs. */
export async function blockedKeysCard(context: PageContext): Promise<Content> {
  const { consumer, key } = context.fields;
  const selection = definedOptions({ consumers: consumer === undefined ? undefined : [consumer], key });
  const { blockers, isPartial } = await firstBlockers(context.outbox, selection);
  const rest = isPartial && note(`These are the oldest ${blockers.length}. Filter by key to find another.`);
  return blockers.length > 0 && card(
    "Blocked keys",
    [blockers.map((blocker) => blockerItem(context, blocker)), rest],
    muted(blockedCount(blockers, isPartial)),
  );
}

function blockedCount(blockers: readonly Blocker[], isPartial: boolean): string {
  return `${isPartial ? "more than " : ""}${plural(blockers.length, "blocked key")}`;
}

function blockerItem(context: PageContext, blocker: Blocker): Html {
  const { consumer, key, state, blocks, lastError } = blocker;
  const waiting = link(plural(blocks, "message"), "messages", { consumer, key: key!, status: "waiting" });
  return html`
    <article class="item">
      <div class="row spread">
        <div>
          <h3 class="row">${code(key)}${muted(consumer)}</h3>
          ${note([waiting, blocks === 1 ? " waits behind " : " wait behind ", messageLink(blocker), " ", badge(state)])}
          ${lastError && html`<p class="note excerpt">${lastError.split(/\r?\n/, 1)}</p>`}
        </div>
        <div class="row">${messageButtons(context, blocker, applicableMessageActions(blocker, context.nowMs))}</div>
      </div>
    </article>
  `;
}

import { html } from "hono/html";
import {
  deliveryErrors,
  type ErrorGroup,
  type ErrorGroups,
  MAX_GROUPED_ROWS,
  messageErrors,
} from "../../operations/summaries/errors.ts";
import { owedCommand } from "../../util/command_line.ts";
import { currentUrl, type PageContext } from "../request.ts";
import {
  actionButton,
  badge,
  button,
  card,
  code,
  type Content,
  deliveryLink,
  empty,
  type Html,
  link,
  muted,
  note,
  time,
} from "../ui/components.ts";
import { formatCount, plural } from "../ui/format.ts";
import type { Page } from "../ui/layout.ts";
import { messageLink } from "../ui/message_actions.ts";

/** Failed deliveries, parked messages and dead ones, grouped by error. */
export async function failuresPage(context: PageContext): Promise<Page> {
  const { core } = context;
  const [deliveries, messages] = await Promise.all([
    deliveryErrors(core),
    messageErrors(core.storage, MAX_GROUPED_ROWS, core.clock.now()),
  ]);
  return {
    title: "Failures",
    section: "failures",
    kind: "live",
    subtitle: "Failed deliveries, parked messages and dead ones, grouped by error.",
    actions: button("Consumers' messages", "messages"),
    body: [
      card("Receivers", deliveryGroups(context, deliveries)),
      card("Consumers", messageGroups(context, messages)),
    ],
  };
}

/** Lists groups of deliveries with their targets and actions. */
export function deliveryGroups(context: PageContext, { groups, omitted, isPartial }: ErrorGroups): Content {
  if (groups.length === 0) return empty("No failures", "No failed or dead deliveries were found.");
  const items = groups.map((group) => {
    const { owner: receiver, status, fingerprint, examples } = group;
    const selection = { receiver, fingerprint, back: currentUrl(context) };
    return groupItem(context, group, {
      id: receiver,
      heading: [
        badge(status),
        link(receiver, "receiver", { key: receiver }),
        link(sizeOf(group, "delivery", isPartial), "deliveries", { receiver, status, fingerprint }),
      ],
      actions: [
        deliveryLink(examples[0]!, "Inspect"),
        status !== "failed" && actionButton(context, "Dismiss", "dismiss", { ...selection, status }),
        context.core.registry.durableKeys.includes(receiver) && [
          status === "failed" && actionButton(context, "Retry now", "retry", selection),
          status === "dead" && actionButton(context, "Requeue", "requeue", selection),
        ],
      ],
      examples: examples.map((id) => deliveryLink(id)),
    });
  });
  const caveat = isPartial &&
    partialNote("failed deliveries", "dead or orphaned", [
      code(owedCommand("failed")),
      " and ",
      code(owedCommand("dead")),
    ]);
  return [caveat, items, omittedNote(omitted, "delivery")];
}

function messageGroups(context: PageContext, { groups, omitted, isPartial }: ErrorGroups): Content {
  if (groups.length === 0) return empty("No failures", "No parked or dead messages were found in this database.");
  const items = groups.map((group) => {
    const { owner: consumer, fingerprint, examples } = group;
    // The query reports a message that awaits a retry as "failed", like a delivery, but its status is "parked".
    const status = group.status === "failed" ? "parked" : "dead";
    const selection = { consumer, fingerprint };
    return groupItem(context, group, {
      id: `consumer ${consumer}`,
      heading: [
        badge(status),
        link(consumer, "messages", { consumer }),
        link(sizeOf(group, "message", isPartial), "messages", { ...selection, status }),
      ],
      actions: [
        messageLink({ consumer, messageId: examples[0]! }, "Inspect"),
        status === "parked" ? actionButton(context, "Retry now", "retryMessages", selection) : [
          actionButton(context, "Discard", "discard", selection),
          actionButton(context, "Requeue", "replay", selection),
        ],
      ],
      examples: examples.map((messageId) => messageLink({ consumer, messageId })),
    });
  });
  const caveat = isPartial && partialNote("parked messages", "dead", code(owedCommand("messages dead")));
  return [caveat, items, omittedNote(omitted, "message")];
}

function sizeOf({ count }: ErrorGroup, noun: string, isPartial: boolean): string {
  return `${isPartial ? "at least " : ""}${plural(count, noun)}`;
}

function partialNote(retrying: string, ended: string, commands: Content): Content {
  const limit = formatCount(MAX_GROUPED_ROWS);
  return note([
    `This list is partial: it covers only the newest ${limit} ${retrying} and the newest ${limit} ${ended} ones. `,
    "An action previews all that match its group. For exact counts, run ",
    commands,
    ".",
  ]);
}

function omittedNote({ groups, rows }: ErrorGroups["omitted"], noun: string): Content {
  return groups > 0 && note(`Not shown: ${plural(groups, "more group")} with ${plural(rows, noun)} in all.`);
}

function targetsOf({ owner: receiver, status, fingerprint, targets, targetCount }: ErrorGroup): Content {
  const named = targets.map(({ target, count }) =>
    html`<span>${link(target, "deliveries", { receiver, target, status, fingerprint })} (${formatCount(count)})</span>`
  );
  const more = targetCount - named.length;
  return targets.length > 0 && html`
    <p class="row note">
      <span>${plural(targetCount, "target")}:</span>${named}${more > 0 && muted(`and ${formatCount(more)} more`)}
    </p>
  `;
}

function groupItem(
  context: PageContext,
  group: ErrorGroup,
  parts: { id: string; heading: Content; actions: Content; examples: Content },
): Html {
  const { status, fingerprint, error, firstMs, lastMs } = group;
  const period = status === "failed"
    ? ["next attempt due ", time(context, firstMs)]
    : ["first ", time(context, firstMs), ", last ", time(context, lastMs)];
  return html`
    <article class="item">
      <div class="row spread">
        <h3 class="row">${parts.heading}</h3>
        <div class="row">${parts.actions}</div>
      </div>
      <pre>${error ?? "No error was recorded."}</pre>
      ${targetsOf(group)}
      <details class="note" id="${status}-${fingerprint}-${encodeURIComponent(parts.id)}">
        <summary>Examples · ${period} · fingerprint ${code(fingerprint)}</summary>
        <div class="row">${parts.examples}</div>
      </details>
    </article>
  `;
}

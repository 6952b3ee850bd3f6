import { html } from "hono/html";
import type { ReceiverPolicy } from "../../declaration/receiver_policy.ts";
import { outboxHealth } from "../../operations/health.ts";
import { recentActivity } from "../../operations/summaries/activity.ts";
import { deliveryErrors } from "../../operations/summaries/errors.ts";
import {
  firstBlockedKeys,
  nextDeliveries,
  type ReceiverSummary,
  summarizeReceivers,
} from "../../operations/summaries/receivers.ts";
import { type PageContext, RequestError, required } from "../request.ts";
import { backlogStats, pauseBanners } from "../ui/backlog.ts";
import { activityCharts } from "../ui/charts.ts";
import {
  actionButton,
  badge,
  card,
  code,
  type Content,
  empty,
  eventLink,
  facts,
  link,
  muted,
  note,
  table,
  time,
} from "../ui/components.ts";
import { formatCount, formatDuration } from "../ui/format.ts";
import type { Page } from "../ui/layout.ts";
import { deliveryGroups } from "./failures.ts";

/** One receiver's backlog, errors, policy and controls. */
export async function receiverPage(context: PageContext): Promise<Page> {
  const { core, nowMs, fields } = context;
  const key = required(fields, "key");
  const summary = (await summarizeReceivers(core, nowMs)).find((receiver) => receiver.key === key);
  if (!summary) throw new RequestError(404, `"${key}" is not a durable receiver here, and nothing is owed to it.`);
  const policy = core.registry.durableKeys.includes(key) ? core.registry.receivers.get(key)!.policy : undefined;
  const { owed, scheduled, dead, pauses } = summary;
  const isPaused = (scope: string): boolean =>
    pauses.some((pause) => pause.scope === scope && pause.target === undefined);
  const errors = await deliveryErrors(core, nowMs, key);
  const main = [
    card("Errors", deliveryGroups(context, errors)),
    await blockedKeysCard(context, key),
    await queueCard(context, key),
  ];
  const side = policy
    ? card(
      "Policy",
      policyFacts(context, key, policy),
      !isPaused("lane") && actionButton(context, "Pause lane", "pause", { lane: policy.lane }),
    )
    : card("Policy", empty("Not declared here", "Pause or requeue it from the application that lists it."));
  return {
    title: key,
    section: "overview",
    // Exact counts read the whole backlog, so they must not repeat by themselves.
    ...!fields.exact && { kind: "live" },
    subtitle: ["Receiver", badge(summary.condition)],
    actions: [
      policy && !isPaused("receiver") && actionButton(context, "Pause", "pause", { receiver: key }),
      policy && dead.value > 0 && actionButton(context, "Requeue all dead", "requeue", { receiver: key }),
      owed.value + scheduled.value > 0 && actionButton(context, "Cancel backlog", "cancel", { receiver: key }),
    ],
    body: [
      backlogStats(context, [summary]),
      await exactCounts(context, summary),
      pauseBanners(context, [summary]),
      activityCharts(await recentActivity(core, nowMs), key),
      html`
        <div class="columns">
          <div class="stack">${main}</div>
          <div>${side}</div>
        </div>
      `,
    ],
  };
}

async function exactCounts({ outbox, fields }: PageContext, summary: ReceiverSummary): Promise<Content> {
  const names = ["owed", "scheduled", "dead", "orphaned"] as const;
  const { key } = summary;
  if (!names.some((name) => summary[name].isPartial)) return null;
  if (!fields.exact) return note(["A + marks a lower bound. ", link("Count exactly", "receiver", { key, exact: "1" })]);
  const health = (await outboxHealth(outbox)).receivers.find(({ receiverKey }) => receiverKey === key);
  return note(`Exactly ${names.map((name) => `${formatCount(health?.[name] ?? 0)} ${name}`).join(", ")}.`);
}

async function blockedKeysCard(context: PageContext, receiver: string): Promise<Content> {
  const rows = [...await firstBlockedKeys(context.core, receiver)]
    .map((
      [key, eventId],
    ) => [code(key), eventLink(eventId), actionButton(context, "Unblock", "unblock", { receiver, key })]);
  return rows.length > 0 &&
    card("Blocked keys", table({ Key: "", "Blocked by": "", Action: "number" }, rows), muted("up to ten"));
}

async function queueCard(context: PageContext, key: string): Promise<Content> {
  const rows = (await nextDeliveries(context.core, key))
    .map(({ id, eventId, status, atMs }) => [eventLink(eventId), code(id), badge(status), time(context, atMs)]);
  const columns = { Event: "", Delivery: "wide", Status: "", Due: "number" };
  return card("Next in line", rows.length > 0 ? table(columns, rows) : empty("Nothing is owed"));
}

function policyFacts({ core: { registry, settings } }: PageContext, key: string, policy: ReceiverPolicy): Content {
  const { limits, giveUpAfterMs, timeoutMs = settings.timeoutMs } = policy;
  const { backoffBaseMs = settings.backoffBaseMs, backoffCapMs = settings.backoffCapMs } = policy;
  const events = [...registry.events.keys()].filter((name) =>
    registry.receiversOf(name).some((one) => one.key === key)
  );
  return facts({
    Events: events.map((name, index) => [index > 0 && ", ", link(name, "events", { name })]),
    Lane: policy.lane,
    Broker: policy.publishes?.broker,
    Attempts: policy.maxAttempts ?? settings.maxAttempts,
    Backoff: `${formatDuration(backoffBaseMs)}, doubling up to ${formatDuration(backoffCapMs)}`,
    "Gives up after": giveUpAfterMs && formatDuration(giveUpAfterMs),
    Timeout: timeoutMs === null ? "none" : formatDuration(timeoutMs),
    Lease: formatDuration(policy.leaseMs ?? settings.leaseMs),
    Ordering: policy.ordered ? `by key (onDead: ${policy.onDead})` : "none",
    Concurrency: limits?.concurrency,
    "Global concurrency": limits?.globalConcurrency,
    "Rate limit": limits?.rate && `${limits.rate.max} per ${formatDuration(limits.rate.perMs)}`,
  });
}

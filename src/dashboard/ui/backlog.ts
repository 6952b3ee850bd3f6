import { html } from "hono/html";
import type { ReceiverSummary } from "../../operations/summaries/receivers.ts";
import type { PageContext } from "../request.ts";
import {
  actionButton,
  type Content,
  deliveryLink,
  type Html,
  link,
  muted,
  tally,
  time,
  type Tone,
} from "./components.ts";
import { formatCount, formatDuration, plural } from "./format.ts";
import type { DeferredBacklog } from "../../operations/summaries/deferrals.ts";
import { obstaclesOf } from "../../operations/summaries/obstacles.ts";
import type { GapReport } from "../../operations/missed/report.ts";

const MAX_TARGET_BANNERS = 5;

/** A count that links to its deliveries, unless it is zero. */
export function countLink(count: number, status: string, receiver: string | undefined, tone?: Tone): Html {
  return count === 0 ? tally(count) : link(tally(count, tone), "deliveries", { receiver, status });
}

/** The totals of all receivers, or of the one named, led by the oldest waiting delivery. */
export function backlogStats(context: PageContext, receivers: readonly ReceiverSummary[], receiver?: string): Html {
  const sum = (name: "owed" | "running" | "failing" | "scheduled" | "dead" | "orphaned"): number =>
    receivers.reduce((total, summary) => total + summary[name], 0);
  const [first] = receivers.filter(({ oldest }) => oldest).sort((a, b) => a.oldest!.sinceMs - b.oldest!.sinceMs);
  const orphaned = sum("orphaned");
  const stats = [
    stat(
      "Oldest waiting delivery",
      first ? oldestAge(context, first) : "None",
      first ? [first.receiverKey, " · ", deliveryLink(first.oldest!.deliveryId!, "See why")] : "No delivery is due",
    ),
    stat("Owed", countLink(sum("owed"), "owed", receiver), `${formatCount(sum("running"))} claimed`),
    stat("Failed", countLink(sum("failing"), "failed", receiver, "warn"), "will be retried"),
    stat(
      "Dead",
      countLink(sum("dead"), "dead", receiver, "bad"),
      orphaned > 0 ? ["and ", countLink(orphaned, "orphaned", receiver), " orphaned"] : "until requeued",
    ),
    stat("Scheduled", countLink(sum("scheduled"), "scheduled", receiver), "not due yet"),
  ];
  return html`<div class="card stats">${stats}</div>`;
}

/** How long a receiver's oldest delivery has waited. */
export function oldestAge({ nowMs }: PageContext, { oldest }: ReceiverSummary): Content {
  return oldest ? formatDuration(nowMs - oldest.sinceMs) : muted("–");
}

/** One banner for each pause that covers any of the receivers, and for the latest pauses of their targets. */
export function pauseBanners(context: PageContext, receivers: readonly ReceiverSummary[]): Html[] {
  const all = [...new Set(receivers.flatMap(({ pauses }) => pauses))];
  const ofTargets = all.filter(({ target }) => target !== undefined).sort((a, b) => +b.since - +a.since);
  const shown = [...all.filter(({ target }) => target === undefined), ...ofTargets.splice(0, MAX_TARGET_BANNERS)];
  const banners = shown.map((pause) => {
    const { scope, name, target, actor, reason, since, until } = pause;
    const subject = scope === "lane" ? `Lane ${name}` : name;
    const text = [
      html`<strong>${target === undefined ? subject : `Target ${target} of ${name}`}</strong>`,
      [" was paused ", actor && `by ${actor} `, time(context, since)],
      until && [" and resumes ", time(context, until)],
      reason && `: ${reason}`,
    ];
    const button = target === undefined
      ? actionButton(context, "Resume", "resume", { [scope]: name })
      : actionButton(context, "Resume", "resumeTarget", { receiver: name, target });
    return html`<div class="banner held"><p>${text}</p>${button}</div>`;
  });
  if (ofTargets.length === 0) return banners;
  const receiver = receivers.length === 1 ? receivers[0]!.receiverKey : undefined;
  const more = link(plural(ofTargets.length, "more paused target"), "targets", { receiver, condition: "paused" });
  return [...banners, html`<div class="banner held">${more}</div>`];
}

/** One banner for each receiver that waits for a slot, a release, a task worker or its destination, or is deferred. */
export async function obstacleBanners({ core }: PageContext, receivers: readonly ReceiverSummary[]): Promise<Html[]> {
  const { reported, deferred } = await obstaclesOf(core, receivers);
  const banners = reported.map(({ receiverKey: receiver, what }) => {
    const deliveries = link("See deliveries", "deliveries", { receiver, status: "owed" });
    return html`<div class="banner warn"><p><strong>${receiver}</strong> waits for ${what}.</p>${deliveries}</div>`;
  });
  return [...banners, ...deferred.map(deferralBanner)];
}

function deferralBanner({ receiverKey: receiver, targets, waitedMs, cause }: DeferredBacklog): Html {
  const hasTargets = targets.length > 0;
  const text = [
    html`<strong>${receiver}</strong> is being deferred`,
    hasTargets && ` for ${plural(targets.length, "target")}`,
    `, and the oldest delivery has waited ${formatDuration(waitedMs)}: ${cause}.`,
  ];
  const details = hasTargets
    ? link("See targets", "targets", { receiver, condition: "failing" })
    : link("See deliveries", "deliveries", { receiver, status: "failed" });
  return html`<div class="banner warn"><p>${text}</p>${details}</div>`;
}

/** The events of one name that a receiver has missed, and the command that delivers them. */
export function gapBanner({ receiverKey, what, advice, command }: GapReport): Html {
  const text = html`<strong>${receiverKey}</strong> ${what}. ${advice}:`;
  return html`
    <div class="banner warn">
      <p>${text}<br><code>${command}</code></p>
    </div>
  `;
}

function stat(label: string, value: Content, detail: Content): Html {
  return html`<section aria-label="${label}"><h2>${label}</h2><strong>${value}</strong><p>${detail}</p></section>`;
}

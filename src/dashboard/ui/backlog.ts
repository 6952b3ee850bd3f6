import { html } from "hono/html";
import type { ReceiverSummary } from "../../operations/summaries/receivers.ts";
import { type Count, total } from "../../operations/summaries/samples.ts";
import type { PageContext } from "../request.ts";
import { actionButton, type Content, type Html, link, muted, tally, time } from "./components.ts";
import { formatCount, formatDuration, plural } from "./format.ts";

const MAX_TARGET_BANNERS = 5;

/** The receivers' totals, led by their oldest waiting delivery. */
export function backlogStats(context: PageContext, receivers: readonly ReceiverSummary[]): Html {
  const sum = (name: "owed" | "running" | "failing" | "scheduled" | "dead" | "orphaned"): Count =>
    total(receivers.map((receiver) => receiver[name]));
  const [first] = receivers.filter(({ oldest }) => oldest).sort((a, b) => a.oldest!.sinceMs - b.oldest!.sinceMs);
  const stats = [
    stat(
      "Oldest waiting delivery",
      first ? oldestAge(context, first) : "None",
      first ? [first.key, " · ", link("See why", "event", { id: first.oldest!.eventId })] : "No delivery is due",
    ),
    stat("Owed", tally(sum("owed")), `${formatCount(sum("running"))} running`),
    stat("Retrying", tally(sum("failing"), "warn"), "after a failure"),
    stat(
      "Dead",
      tally(sum("dead"), "bad"),
      sum("orphaned").value ? `and ${formatCount(sum("orphaned"))} orphaned` : "until requeued",
    ),
    stat("Scheduled", tally(sum("scheduled")), "not due yet"),
  ];
  return html`<div class="card stats">${stats}</div>`;
}

/** How long a receiver's oldest delivery has waited; a lower bound if its backlog exceeds the sample. */
export function oldestAge({ nowMs }: PageContext, { oldest, owed }: ReceiverSummary): Content {
  return oldest ? formatDuration(nowMs - oldest.sinceMs) + (owed.isPartial ? "+" : "") : muted("–");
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
  const more = plural(ofTargets.length, "more paused target");
  return [
    ...banners,
    html`
      <div class="banner held">
        <p>${more}; <code>relay status</code> lists them all.</p>
      </div>
    `,
  ];
}

function stat(label: string, value: Content, detail: Content): Html {
  return html`<section aria-label="${label}"><h2>${label}</h2><strong>${value}</strong><p>${detail}</p></section>`;
}

import { html } from "hono/html";
import { listTargets, type TargetSummary } from "../../operations/inspect/list_targets.ts";
import { type FilterField, withFilters } from "../filters.ts";
import { choiceOf, currentUrl, type PageContext } from "../request.ts";
import {
  actionButton,
  badge,
  card,
  type Content,
  empty,
  type Html,
  link,
  muted,
  note,
  statusChoices,
  time,
} from "../ui/components.ts";
import { formatCount, formatDuration, formatTime, plural } from "../ui/format.ts";
import type { Page } from "../ui/layout.ts";
import { definedOptions } from "../../util/defined_options.ts";

const MAX_TARGETS = 100;

const CONDITION_CHOICES: Readonly<Record<TargetSummary["condition"], string>> = statusChoices([
  "failing",
  "behind",
  "suspended",
  "paused",
  "undelivered",
  "healthy",
]);

/** Fan-out targets, worst first, with actions that affect one target each. */
export async function targetsPage(context: PageContext): Promise<Page> {
  const filters: FilterField[] = [
    { name: "condition", label: "State", choices: CONDITION_CHOICES },
    { name: "receiver", label: "Receiver", suggestions: context.core.registry.durableKeys.toSorted() },
    { name: "target", label: "Target" },
  ];
  return {
    title: "Targets",
    section: "targets",
    kind: "live",
    subtitle: "Fan-out targets that are paused or suspended, or have owed, dead or cancelled deliveries.",
    ...await withFilters(context, "targets", filters, () => results(context)),
  };
}

async function results(context: PageContext): Promise<Content> {
  const { outbox, core, fields } = context;
  const { receiver, target } = fields;
  const condition = choiceOf(fields, "condition", CONDITION_CHOICES);
  const filters = definedOptions({
    receivers: receiver === undefined ? undefined : [receiver],
    target,
    conditions: condition && [condition],
  });
  const { targets, total, areSuspensionsPartial } = await listTargets(outbox, { ...filters, limit: MAX_TARGETS });
  const caveat = areSuspensionsPartial &&
    note(["Suspensions may be missing: only ", link("running relays", "workers"), " report them, each up to a limit."]);
  if (total === 0) {
    // A target with no backlog can still be paused, for example before its maintenance window.
    const canPause = receiver && target && !condition && core.registry.durableKeys.includes(receiver);
    return card(
      "Results",
      [empty("No targets found", "A target whose deliveries have all succeeded is not listed."), caveat],
      canPause && actionButton(context, "Pause", "pauseTarget", { receiver, target, back: currentUrl(context) }),
    );
  }
  const omitted = total - targets.length;
  return card("Results", [
    targets.map((summary) => targetItem(context, summary)),
    omitted > 0 && note(`${plural(omitted, "more target")} not shown. Filter by state, receiver or target.`),
    caveat,
  ], muted(`${plural(total, "target")}, worst first`));
}

function targetItem(context: PageContext, summary: TargetSummary): Html {
  const { receiverKey: receiver, target, condition, oldestOwedSince, lastError, pause, suspendedUntil } = summary;
  const count = (value: number, status: string): Content =>
    value > 0 && link(`${formatCount(value)} ${status}`, "deliveries", { receiver, target, status });
  const counts = [
    count(summary.owed, "owed"),
    oldestOwedSince && muted(`oldest ${formatDuration(context.nowMs - +oldestOwedSince)}`),
    count(summary.failing, "failed"),
    count(summary.scheduled, "scheduled"),
    count(summary.dead, "dead"),
    count(summary.orphaned, "orphaned"),
    count(summary.cancelled, "cancelled"),
    link("All deliveries", "deliveries", { receiver, target }),
  ];
  const paused = pause && [
    pause.target === undefined ? `Its ${pause.scope} was paused ` : "Paused ",
    pause.actor && `by ${pause.actor} `,
    time(context, pause.since),
    pause.until && [" and resumes ", time(context, pause.until)],
    pause.reason && `: ${pause.reason}`,
  ];
  const suspended = suspendedUntil
    ? [`Suspended until ${formatTime(suspendedUntil)} (`, time(context, suspendedUntil), ")"]
    : condition === "suspended" && "Suspended until an attempt succeeds";
  return html`
    <article class="item" aria-label="${target}">
      <div class="row spread">
        <div>
          <h3 class="row">${badge(condition)}<span>${target}</span>${link(receiver, "receiver", { key: receiver })}</h3>
          <p class="row note">${counts}</p>
        </div>
        <div class="row">${actionsOf(context, summary)}</div>
      </div>
      ${paused && html`<p class="held">${paused}</p>`}
      ${suspended && html`<p class="held">${suspended}</p>`}
      ${lastError && html`<pre>${lastError}</pre>`}
    </article>
  `;
}

function actionsOf(context: PageContext, summary: TargetSummary): Content {
  const { receiverKey: receiver, target, owed, failing, scheduled, dead, cancelled, pause } = summary;
  const offer = (label: string, action: string): Content =>
    actionButton(context, label, action, { receiver, target, back: currentUrl(context) });
  return [
    context.core.registry.durableKeys.includes(receiver) && [
      pause?.target === undefined ? offer("Pause", "pauseTarget") : offer("Resume", "resumeTarget"),
      failing + scheduled > 0 && offer("Retry now", "retry"),
      dead > 0 && offer("Requeue", "requeue"),
      cancelled > 0 && offer("Restore", "restore"),
    ],
    owed + scheduled > 0 && offer("Cancel", "cancel"),
  ];
}

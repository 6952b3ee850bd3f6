import { html } from "hono/html";
import { applicableActions } from "../../operations/inspect/applicable_actions.ts";
import type { ShownDelivery } from "../../operations/inspect/show.ts";
import { showDelivery } from "../../operations/inspect/show_delivery.ts";
import { fingerprintOf } from "../../operations/shared/fingerprint.ts";
import { DELIVERY_ID } from "../ids.ts";
import { currentUrl, type Fields, type PageContext, RequestError, required } from "../request.ts";
import { failureSteps, payloadCard, step } from "../ui/attempts.ts";
import { keyHoldBanner } from "../ui/blocked_keys.ts";
import {
  actionButton,
  badge,
  card,
  code,
  deliveryLink,
  facts,
  type Html,
  link,
  muted,
  note,
  statusLabel,
  time,
} from "../ui/components.ts";
import { DELIVERY_ACTION_LABELS } from "../ui/delivery_actions.ts";
import { plural } from "../ui/format.ts";
import type { Page } from "../ui/layout.ts";
import { isInTaskQueue } from "../../operations/inspect/queued_tasks.ts";
import { requote } from "../../util/requote.ts";

/** One delivery with its attempts, its redacted payload, and its effect on its ordering key. */
export async function deliveryPage(context: PageContext): Promise<Page> {
  const askedId = DELIVERY_ID.read(required(context.fields, "id"));
  if (askedId === undefined) throw new RequestError(404, DELIVERY_ID.problem);
  const delivery = await showDelivery(context.core, askedId);
  if (!delivery) throw new RequestError(404, "No delivery has this id. It may have been pruned.");
  const { id, eventId, event, receiverKey: receiver, target, status, lastError, owedSince, dueAt } = delivery;
  const fingerprint = fingerprintOf(lastError);
  const details = facts({
    Event: event
      ? [link(event.name, "event", { id: eventId }), event.isErased && muted(" (erased)")]
      : [code(eventId), muted(" (deleted)")],
    Key: event?.key && link(event.key, "deliveries", { key: event.key }),
    Target: target && link(target, "targets", { receiver, target }),
    "Error group": lastError && delivery.completedAt &&
      link(code(fingerprint), "deliveries", { receiver, status, fingerprint }),
    "Owed since": owedSince.toISOString(),
    "Scheduled for": dueAt?.toISOString(),
  });
  const item = deliveryItem(context, delivery, { back: currentUrl(context) }, event !== null && !event.isErased);
  return {
    title: `Delivery ${id}`,
    section: "deliveries",
    kind: "live",
    subtitle: link("All deliveries of its event", "deliveries", { event: eventId }),
    body: html`
      ${keyHoldBanner(context, delivery)}
      <div class="columns">
        <div>${card("Attempts", item)}</div>
        <div class="stack">${card("Details", details)}${payloadCard(delivery.payload, eventId)}</div>
      </div>
    `,
  };
}

/**
 * A delivery's state, attempts and actions.
 *
 * @param origin the fields that return an action to the current page
 * @param hasPayload false if its event was deleted or erased, so that it cannot run again
 */
export function deliveryItem(context: PageContext, delivery: ShownDelivery, origin: Fields, hasPayload: boolean): Html {
  const { id, receiverKey: receiver, target, status, attempts, maxAttempts, lapses, failures = [], lastError } =
    delivery;
  // As in the lists, a delivery that a limit or pause postponed is pending, not scheduled.
  const shownStatus = status === "pending" && Number(delivery.dueAt) > context.nowMs ? "scheduled" : status;
  const isListed = context.core.registry.durableKeys.includes(receiver);
  const actions = applicableActions(context.core.registry, delivery, hasPayload, context.nowMs).map((action) => {
    // Retry and requeue reject the name of a receiver that is not listed here, and the id is enough to select the row.
    const takesReceiver = isListed || (action !== "retry" && action !== "requeue");
    const fields = { ...takesReceiver && { receiver }, delivery: id, ...origin };
    return actionButton(context, DELIVERY_ACTION_LABELS[action], action, fields);
  });
  const summary = [
    deliveryLink(id, `Delivery ${id}`),
    target && [" · ", link(target, "targets", { receiver, target })],
    ` · ${attempts} of ${plural(maxAttempts, "attempt")}`,
    lapses > 0 && ` · ${plural(lapses, "lapsed lease")}`,
  ];
  // A cancellation or a lapse sets the error without recording an attempt.
  const showError = lastError &&
    (failures.length === 0 || status === "cancelled" || status === "orphaned" || lapses > 0);
  return html`
    <article class="item">
      <div class="row spread">
        <div>
          <h3 class="row">${link(receiver, "receiver", { key: receiver })}${badge(shownStatus)}</h3>
          ${note(summary)}
        </div>
        <div class="row">${actions}</div>
      </div>
      <ol class="timeline">${failureSteps(context, id, failures)}${currentStep(context, delivery)}</ol>
      ${showError && html`<pre>${lastError}</pre>`}
    </article>
  `;
}

function currentStep(context: PageContext, delivery: ShownDelivery): Html {
  const { status, waiting, claimedAt, claimedBy, completedAt } = delivery;
  const worker = claimedBy && muted(` on ${claimedBy}`);
  if (status === "claimed" && isInTaskQueue(delivery)) {
    return step("info", ["Waiting for a task worker: enqueued ", time(context, claimedAt!), worker]);
  }
  if (status === "claimed") return step("info", ["Claimed ", claimedAt && time(context, claimedAt), worker]);
  if (completedAt === null) {
    return step(waiting?.reason === "paused" ? "held" : "info", [
      `Waiting: ${requote(waiting?.message ?? "queued")}`,
      waiting?.until && muted([" (", time(context, waiting.until), ")"]),
      waiting?.behind && [" · ", deliveryLink(waiting.behind, "Show it")],
    ]);
  }
  const at = time(context, completedAt);
  if (status === "succeeded") return step("good", ["Succeeded ", at, worker]);
  return status === "cancelled" ? step("quiet", ["Cancelled ", at]) : step("bad", [`${statusLabel(status)} `, at]);
}

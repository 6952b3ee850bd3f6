import { html } from "hono/html";
import {
  applicableActions,
  type DeliveryAction,
  hasStoredPayload,
} from "../../operations/inspect/applicable_actions.ts";
import { findWebhook, MAX_SEARCHED_ROWS, readWebhookId } from "../../operations/inspect/find_webhook.ts";
import {
  countDeliveries,
  listDeliveries,
  LISTED_STATUSES,
  type ListedDelivery,
  type ListedStatus,
  type StatusCount,
} from "../../operations/inspect/list_deliveries.ts";
import { isDeliveryId } from "../../storage/contract/keys.ts";
import { selectionOf } from "../actions/action.ts";
import { ACTIONS } from "../actions/mod.ts";
import { DAMAGED_LINK, type FilterField, PERIOD_FILTERS, withFilters } from "../filters.ts";
import { choiceOf, currentUrl, type PageContext, periodOf, RequestError } from "../request.ts";
import {
  actionButton,
  badge,
  card,
  code,
  type Content,
  deliveryLink,
  empty,
  type Html,
  link,
  muted,
  note,
  statusChoices,
  table,
  time,
} from "../ui/components.ts";
import { DELIVERY_ACTION_LABELS } from "../ui/delivery_actions.ts";
import { formatCount } from "../ui/format.ts";
import type { Page } from "../ui/layout.ts";
import { definedOptions } from "../../util/defined_options.ts";

const PAGE_SIZE = 50;

const STATUS_LABELS: Readonly<Record<ListedStatus, string>> = statusChoices(LISTED_STATUSES);

const STATUS_CHOICES = { owed: "Owed (pending, claimed or failed)", ...STATUS_LABELS };

const COLUMNS = { Delivery: "", Status: "", Event: "wide", Attempts: "number wide", When: "number wide" };

/** Deliveries that match the filters, newest first, with actions on selected rows. */
export async function deliveriesPage(context: PageContext): Promise<Page> {
  const { core, fields } = context;
  const filters: FilterField[] = [
    { name: "status", label: "Status", choices: STATUS_CHOICES },
    { name: "receiver", label: "Receiver", suggestions: core.registry.durableKeys.toSorted() },
    { name: "target", label: "Target" },
    { name: "key", label: "Key" },
    { name: "error", label: "Error contains" },
    ...PERIOD_FILTERS,
    { name: "event", label: "Event id" },
    { name: "fingerprint", label: "Fingerprint" },
    { name: "webhook", label: "Webhook id" },
  ];
  // A search by error or webhook id may read every stored row, so it must not repeat by itself.
  const isLive = [fields.after, fields.error, fields.fingerprint, fields.webhook].every((value) => value === undefined);
  return {
    title: "Deliveries",
    section: "deliveries",
    subtitle: "Stored deliveries, newest first.",
    actions: restoreAll(context, filters),
    ...isLive && { kind: "live" },
    ...await withFilters(context, "deliveries", filters, () => results(context)),
  };
}

/** Offers to restore a receiver's cancelled error group, if that action can apply all of the list's filters. */
function restoreAll(context: PageContext, filters: readonly FilterField[]): Content {
  const { core, fields } = context;
  const isCancelledGroup = fields.status === "cancelled" && fields.fingerprint !== undefined;
  if (!isCancelledGroup || !core.registry.durableKeys.includes(fields.receiver ?? "")) return undefined;
  const selection = selectionOf(ACTIONS.restore!, fields);
  const isSameSelection = filters.every(({ name }) => name === "status" || selection[name] === fields[name]);
  return isSameSelection &&
    actionButton(context, "Restore all", "restore", { ...selection, back: currentUrl(context) });
}

async function results(context: PageContext): Promise<Content> {
  const { outbox, fields, readOnly } = context;
  const { receiver, target, key, event, fingerprint, error, after } = fields;
  if (after !== undefined && !isDeliveryId(after)) throw new RequestError(400, DAMAGED_LINK);
  const status = choiceOf(fields, "status", STATUS_CHOICES);
  const webhookId = webhookIdOf(context);
  const filters = definedOptions({
    receivers: receiver === undefined ? undefined : [receiver],
    target,
    key,
    eventId: event,
    fingerprint,
    error,
    ...periodOf(context),
  });
  const statuses = status === "owed" ? ["pending", "claimed", "failed"] as const : status && [status];
  const options = { ...filters, ...statuses && { statuses }, after, limit: PAGE_SIZE };
  const { deliveries, next } =
    await (webhookId ? findWebhook(outbox, webhookId, options) : listDeliveries(outbox, options));
  const counts = !webhookId && await countDeliveries(outbox, filters);
  const rows = deliveries.map((delivery) => rowOf(context, delivery));
  const list = rows.length > 0
    ? card("Results", table(COLUMNS, rows), !readOnly && toolbar(context, deliveries))
    : card(
      "Results",
      next === null
        ? empty("No deliveries found", "Pruned deliveries, and successes with keepSettled: false, are not listed.")
        : empty(
          `Not among these ${formatCount(MAX_SEARCHED_ROWS)} deliveries`,
          "Continue with older deliveries, or filter by the customer's target.",
        ),
    );
  const goTo = (label: string, cursor: string | undefined): Html =>
    html`<a class="button" href="${currentUrl(context, { after: cursor })}">${label}</a>`;
  return [
    counts && statusLinks(context, counts, status),
    // Enter in a checkbox would press the form's first button, even a hidden one. This one does nothing, because
    // the form is in no dialog. Chromium would skip a disabled one.
    html`
      <form aria-label="Selection">
        <button formmethod="dialog" hidden></button>
        <input type="hidden" name="back" value="${currentUrl(context)}">
        ${list}
      </form>
    `,
    html`<div class="row">${after && goTo("Newest", undefined)}${next && goTo("Older deliveries", next)}</div>`,
  ];
}

function webhookIdOf({ fields: { webhook } }: PageContext): string | undefined {
  const id = webhook && readWebhookId(webhook);
  if (webhook === undefined || id) return id;
  throw new RequestError(400, "That is not a webhook id. Paste the UUID from the webhook-id header.", "webhook");
}

/** How many deliveries match the other filters in each status. Each count links to its deliveries. */
function statusLinks(
  context: PageContext,
  counts: Record<ListedStatus, StatusCount>,
  chosen: string | undefined,
): Html {
  const item = (status: string | undefined, label: Content, isEmpty = false): Html => {
    const url = currentUrl(context, { status, after: undefined });
    // A phone has no room for the statuses that have no deliveries.
    const mark = status === chosen ? "aria-current=true" : isEmpty && "class=wide";
    return html`<a href="${url}" ${mark}>${label}</a>`;
  };
  const links = Object.entries(STATUS_LABELS).map(([status, label]) => {
    const { count, isPartial } = counts[status as ListedStatus];
    return item(
      status,
      html`${label} <strong>${formatCount(count)}${isPartial && "+"}</strong>`,
      count === 0 && !isPartial,
    );
  });
  const caveat = Object.values(counts).some(({ isPartial }) => isPartial) &&
    note("+ means at least");
  return html`<div class="row counts" role="group" aria-label="Counts by status">${
    item(undefined, "All")
  }${links}${caveat}</div>`;
}

function actionsOf({ core, nowMs }: PageContext, delivery: ListedDelivery): DeliveryAction[] {
  return applicableActions(core.registry, delivery, hasStoredPayload(core.registry, delivery), nowMs);
}

/**
 * The actions that apply to any of the listed deliveries. The stylesheet shows a button only while a row that it
 * applies to is selected. Each button opens its action's preview with the selected ids.
 */
function toolbar(context: PageContext, deliveries: readonly ListedDelivery[]): Html {
  const applicable = new Set<string>(deliveries.flatMap((delivery) => actionsOf(context, delivery)));
  const buttons = Object.entries(DELIVERY_ACTION_LABELS).filter(([name]) => applicable.has(name)).map(([name, label]) =>
    html`<button class="button ${ACTIONS[name]!.isDestructive && "bad"}" name="page" value="${name}">${label}</button>`
  );
  return html`
    <div class="row toolbar">
      <div class="row actions" role="group" aria-label="Actions on selected deliveries">${buttons}</div>
      ${buttons.length > 0 && html`<span class="muted hint">Select deliveries to act on them</span>`}
      <label class="check"><input type="checkbox" id="select-all">Select all shown</label>
    </div>
  `;
}

function rowOf(context: PageContext, delivery: ListedDelivery): Content[] {
  const { id, eventId, eventName, key, receiverKey: receiver, target, status, lastError } = delivery;
  const checkbox = html`
    <input type="checkbox" name="delivery" value="${id}" aria-label="Select delivery ${id}"
      data-actions="${actionsOf(context, delivery).join(" ")}">
  `;
  const subject = html`
    <div class="pick">
      ${!context.readOnly && checkbox}
      <div>
        <div class="row">
          ${deliveryLink(id)}
          <span>${receiver}</span>
          ${target && link(target, "targets", { receiver, target })}
        </div>
        ${status !== "succeeded" && lastError && html`<p class="note excerpt">${lastError.split(/\r?\n/, 1)}</p>`}
      </div>
    </div>
  `;
  const event = eventName === null ? muted("Deleted") : link(eventName, "event", { id: eventId });
  const { completedAt, owedSince, availableAt } = delivery;
  const when = [
    status !== "scheduled" &&
    html`<div>${muted(completedAt ? "ended " : "owed ")}${time(context, completedAt ?? owedSince)}</div>`,
    (status === "scheduled" || status === "failed") && html`<div>${muted("due ")}${time(context, availableAt)}</div>`,
  ];
  return [
    subject,
    badge(status),
    html`<div class="name"><div>${event}</div>${key && muted(code(key))}</div>`,
    `${delivery.attempts} of ${delivery.maxAttempts}`,
    when,
  ];
}

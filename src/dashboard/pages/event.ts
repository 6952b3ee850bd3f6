import { html } from "hono/html";
import { type EventSummary, showEvent, type ShownEvent } from "../../operations/inspect/show.ts";
import { EVENT_ID } from "../ids.ts";
import { type PageContext, RequestError, required } from "../request.ts";
import { payloadCard } from "../ui/attempts.ts";
import { actionButton, button, card, code, empty, facts, type Html, link, note, time } from "../ui/components.ts";
import { plural } from "../ui/format.ts";
import type { Page } from "../ui/layout.ts";
import { deliveryItem } from "./delivery.ts";
import { consumersCard } from "./message.ts";

/** Keeps the page of a large fan-out small. The list of deliveries pages through the rest. */
const MAX_DELIVERIES = 100;
const BY_URGENCY = ["dead", "orphaned", "failed", "claimed", "pending", "cancelled", "succeeded"];
const ERASED = html`
  <div class="banner quiet">
    <p><strong>This event was erased.</strong> Its payload, attribution and error text are gone.</p>
  </div>
`;

/** An event with its redacted payload and each receiver's attempts. */
export async function eventPage(context: PageContext): Promise<Page> {
  const id = EVENT_ID.read(required(context.fields, "id"));
  if (id === undefined) throw new RequestError(404, EVENT_ID.problem);
  const event = await showEvent(context.outbox, id, { payload: true });
  if (!event) throw new RequestError(404, "No event has this id. It may have been pruned.");
  const { deliveries, payload, isErased } = event;
  const items = deliveries.toSorted((a, b) => BY_URGENCY.indexOf(a.status) - BY_URGENCY.indexOf(b.status))
    .slice(0, MAX_DELIVERIES).map((delivery) => deliveryItem(context, delivery, { event: id }, !isErased));
  const omitted = deliveries.length - items.length;
  const all = link(`List all ${plural(deliveries.length, "delivery")}`, "deliveries", { event: id });
  const main = [
    card("Deliveries", [
      items.length > 0 ? items : empty("No deliveries are stored"),
      omitted > 0 && note([`${plural(omitted, "more delivery")} not shown. `, all]),
    ], items.length > 1 && all),
    await consumersCard(context, id),
  ];
  const side = [
    card("Details", eventFacts(event)),
    payloadCard(payload!, event.id),
  ];
  return {
    title: event.name,
    section: "events",
    // Loading an event reads all its deliveries, which is too much to repeat for a large fan-out.
    ...omitted === 0 && { kind: "live" },
    subtitle: [code(id), time(context, event.occurredAt)],
    actions: [
      button("Causation tree", "flow", { id: event.correlationId ?? id }),
      !isErased && actionButton(context, "Erase", "erase", { event: id }),
    ],
    body: [
      isErased && ERASED,
      html`
        <div class="columns">
          <div class="stack">${main}</div>
          <div class="stack">${side}</div>
        </div>
      `,
    ],
  };
}

function eventFacts(event: ShownEvent): Html {
  const { key, correlationId, cause, caused } = event;
  const related = ({ id, name }: EventSummary): Html => html`<div>${link(name, "event", { id })}</div>`;
  return facts({
    Occurred: event.occurredAt.toISOString(),
    Version: event.version,
    Key: key && link(key, "events", { key }),
    Topic: event.topic,
    Actor: [event.actorLabel, event.actor].filter(Boolean).join(", "),
    Correlation: correlationId && link(code(correlationId), "flow", { id: correlationId }),
    "Caused by": cause ? related(cause) : code(event.causationId),
    Caused: caused.length > 0 && [caused.map(related), event.causedMore && "and more"],
  });
}

import { html } from "hono/html";
import { type ListedEvent, listEvents } from "../../operations/inspect/list_events.ts";
import { definedOptions } from "../../util/defined_options.ts";
import { isEventId } from "../../util/uuid.ts";
import { DAMAGED_LINK, type FilterField, PERIOD_FILTERS, withFilters } from "../filters.ts";
import { currentUrl, type PageContext, periodOf, RequestError } from "../request.ts";
import {
  actionButton,
  card,
  code,
  type Content,
  empty,
  type Html,
  link,
  muted,
  table,
  time,
} from "../ui/components.ts";
import type { Page } from "../ui/layout.ts";

const PAGE_SIZE = 25;
const COLUMNS = { Event: "", Key: "", Id: "wide", Occurred: "number" };

/** Events that match the filters, newest first. */
export async function eventsPage(context: PageContext): Promise<Page> {
  const filters: FilterField[] = [
    { name: "name", label: "Name", suggestions: [...context.core.registry.events.keys()].sort() },
    { name: "key", label: "Key" },
    ...PERIOD_FILTERS,
    { name: "correlation", label: "Correlation id" },
  ];
  return {
    title: "Events",
    section: "events",
    subtitle: "Stored events, newest first.",
    actions: actionButton(context, "Erase personal data", "erase", { key: context.fields.key }),
    ...await withFilters(context, "events", filters, () => results(context)),
  };
}

/** A table of events, each with a link to its page. */
export function eventsTable(context: PageContext, events: readonly ListedEvent[]): Html {
  const rows = events.map((
    { id, name, key, occurredAt },
  ) => [link(name, "event", { id }), code(key), muted(code(id)), time(context, occurredAt)]);
  return table(COLUMNS, rows);
}

async function results(context: PageContext): Promise<Content> {
  const { name, key, correlation: correlationId, after } = context.fields;
  if (after !== undefined && !isEventId(after)) throw new RequestError(400, DAMAGED_LINK);
  const options = definedOptions({ name, key, correlationId, ...periodOf(context), after, limit: PAGE_SIZE });
  const { events, next } = await listEvents(context.outbox, options);
  const nothing = empty("No events found", "Pruned events are not listed.");
  return [
    card("Results", events.length > 0 ? eventsTable(context, events) : nothing),
    next &&
    html`<div class="row"><a class="button" href="${currentUrl(context, { after: next })}">Older events</a></div>`,
  ];
}

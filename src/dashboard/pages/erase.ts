import { html } from "hono/html";
import { findLeftovers, type Leftovers, OUTSIDE_THE_TABLES } from "../../operations/erase/erase.ts";
import type { Remainder } from "../../operations/erase/remainders.ts";
import { referenceIn } from "../../operations/shared/references.ts";
import type { ErasurePreview } from "../actions/action.ts";
import { hasSubject, recordedRemainders, selectorOf, SUBJECT_FIELDS } from "../actions/erasure.ts";
import { control } from "../filters.ts";
import { type Fields, href, isBadInput, type PageContext, RequestError, withUserInput } from "../request.ts";
import {
  actionButton,
  button,
  code,
  type Content,
  eventLink,
  type Html,
  link,
  muted,
  note,
  problem,
  section,
} from "../ui/components.ts";
import { formatCount, plural } from "../ui/format.ts";
import type { Page } from "../ui/layout.ts";

const SUBJECTS = [{ name: "key", label: "Event key" }, { name: "actor", label: "Actor" }, {
  name: "event",
  label: "Event id",
}];

const MAX_LINKS = 12;

/** Asks whose data to erase, and leads to the preview. The form is posted, to keep the answer out of the URL. */
export function erasePage({ fields }: PageContext, error?: RequestError): Page {
  return {
    title: "Erase personal data",
    kind: "dialog",
    body: html`
      <form class="card padded stack" method="post" action="${href("previewErasure")}">
        <p>Fill in one field. Nothing is erased until you confirm the preview.</p>
        ${SUBJECTS.map((subject) => control(subject, fields, error))}
        ${error && problem(error.message)}
        <div><button class="primary">Preview</button></div>
      </form>
    `,
  };
}

/** The URL of the preview that {@linkcode erasePage} asks for. */
export function previewUrl({ fields: { key, actor, event }, seal }: PageContext): string {
  // The event's id is sealed too, because someone's key may have been typed there.
  return href("erase", seal.hide({ key, actor, event }, [...SUBJECT_FIELDS, "event"]));
}

/** What an erasure would leave, for its preview. */
export function erasureDetails(context: PageContext, preview: ErasurePreview): Content {
  const { others, remaining, causedEventIds, unreachable } = preview;
  const { key, actor } = context.fields;
  // The other offers must follow the erasure. Resuming a target now would send the very data that is to be erased.
  const items = remaining.map((one) => remainderItem(one, one.eventIds.length > 0 && offerFor(context, one)));
  const isMasked = referenceIn(key ?? actor) && remaining.some(({ eventIds }) => eventIds.length > 0);
  return [
    others && section("To be erased", [
      item(others.description, eventLinks(others.eventIds)),
      note("These may be other people's events, and each is erased as a whole. Look at them before you confirm."),
    ]),
    items.length > 0 && section("Would still be stored", [
      isMasked && note("Erase these first, because a masked value cannot be looked up once its event is erased."),
      items,
    ]),
    causedEventIds.length > 0 && causedEvents(causedEventIds),
    copies(unreachable),
  ];
}

/** An erasure's result, and what is left of its subject by now. */
export async function erasedPage(context: PageContext): Promise<Page> {
  const { outbox, fields, readOnly } = context;
  if (readOnly) throw new RequestError(403, "Your access is read-only.");
  if (!/^\d{1,12}$/.test(fields.count ?? "")) throw new RequestError(404, "There is no such erasure.");
  const current = await currentLeftovers(context);
  const { causedEventIds } = current ??
    await withUserInput(() => findLeftovers(outbox, { eventIds: [] }, fields.receipt));
  // Looking up the subject does not find the running deliveries of other events, which were erased by their ids.
  const recorded = current && !fields.others ? [] : recordedRemainders(fields);
  const items = [
    ...current?.remaining.map((one) => remainderItem(one, offerFor(context, one))) ?? [],
    ...recorded.map((one) => remainderItem(one, undefined)),
  ];
  const erased = `Erased ${plural(Number(fields.count), "record")}.`;
  const subject = current ? subjectOf(fields) : {};
  const eraseCaused = eraseButton(context, "Erase these", { ...subject, others: "caused", caused: "1" });
  // An erasure of other events says nothing about the subject's own rows.
  const isChecked = current !== undefined || !fields.others;
  return {
    title: items.length > 0 ? "The erasure is incomplete" : "Erased",
    kind: "dialog",
    body: html`
      <div class="card padded stack">
        <div class="banner ${items.length > 0 || causedEventIds.length > 0 ? "warn" : "good"}" role="status">
          <p>${erased} ${items.length > 0 ? "More is still stored." : isChecked && verdictOf(fields)}</p>
        </div>
        ${items.length > 0 && section(current ? "Still stored" : "Still stored when the erasure ended", items)}
        ${!current && (items.length > 0 || !isChecked) && item(
          "This page no longer knows the key or actor.",
          undefined,
          button("Enter it again", "erase"),
        )}
        ${causedEventIds.length > 0 && causedEvents(causedEventIds, eraseCaused)}
        ${copies(current?.unreachable ?? OUTSIDE_THE_TABLES)}
        <div class="row">
          ${fields.event && button("Show the event", "event", { id: fields.event })}
          ${button("Go to the overview", "overview")}
        </div>
      </div>
    `,
  };
}

/** Undefined if the subject was sealed for another browser, or was masked and has lost its event. */
async function currentLeftovers({ outbox, fields }: PageContext): Promise<Leftovers | undefined> {
  if (!hasSubject(fields)) return undefined;
  try {
    return await withUserInput(() => findLeftovers(outbox, selectorOf(fields), fields.receipt));
  } catch (error) {
    if (!isBadInput(error)) throw error;
    return undefined;
  }
}

function verdictOf({ event }: Fields): string {
  return event ? "Nothing of the event is left to erase." : "A search for the erased value found no other row.";
}

function subjectOf({ event, key, actor }: Fields): Fields {
  return { event, key, actor };
}

function eraseButton(context: PageContext, label: string, selection: Fields): Content {
  const fields = { ...selection, receipt: context.fields.receipt };
  return actionButton(context, label, "erase", context.seal.hide(fields, SUBJECT_FIELDS));
}

function offerFor(context: PageContext, { kind, eventIds, targets }: Remainder): Content {
  const subject = subjectOf(context.fields);
  if (kind === "newEvents" || kind === "newMessages" || kind === "running") {
    return eraseButton(context, "Erase again", { ...subject, caused: context.fields.caused });
  }
  if (targets.length > 0) {
    return targets.map((target) => actionButton(context, `Resume in ${target.receiver}`, "resumeTarget", target));
  }
  if (kind === "heartbeats") return button("See workers", "workers");
  return eventIds.length > 0 && eraseButton(context, "Erase these", { ...subject, others: kind });
}

function remainderItem({ kind, description, eventIds, messageIds }: Remainder, offer: Content): Html {
  if (messageIds.length === 0) return item(description, eventLinks(eventIds), offer);
  // A link to an id that holds the erased value would put it in a URL.
  const show = (id: string): Content => kind === "messageIds" ? code(id) : link(code(id), "message", { id });
  return item(description, firstOf(messageIds, show), offer);
}

function causedEvents(ids: readonly string[], offer?: Content): Html {
  const heading = `${plural(ids.length, "caused event")} not erased`;
  return section(heading, item("Their payloads may hold the same data.", eventLinks(ids), offer));
}

function copies(places: readonly string[]): Html {
  return section("Copies may remain in", html`<ul>${places.map((place) => html`<li>${place}</li>`)}</ul>`);
}

function item(text: string, links: Content, offer?: Content): Html {
  return html`
    <article class="remainder">
      <p>${text}</p>
      <div class="row">${links}</div>
      <div class="row">${offer}</div>
    </article>
  `;
}

function eventLinks(ids: readonly string[]): Content {
  return firstOf(ids, eventLink);
}

function firstOf(ids: readonly string[], show: (id: string) => Content): Content {
  const omitted = ids.length - MAX_LINKS;
  return [ids.slice(0, MAX_LINKS).map(show), omitted > 0 && muted(`and ${formatCount(omitted)} more`)];
}

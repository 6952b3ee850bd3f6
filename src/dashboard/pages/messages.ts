import { html } from "hono/html";
import { applicableMessageActions, bulkMessageActions } from "../../operations/messages/applicable_actions.ts";
import type { MessageCounts } from "../../operations/messages/inbox_queries.ts";
import {
  countMessages,
  LISTED_STATES,
  type ListedMessage,
  type ListedState,
  listMessages,
  MAX_SEARCHED_MESSAGES,
} from "../../operations/messages/list_messages.ts";
import { definedOptions } from "../../util/defined_options.ts";
import { MESSAGE_SELECTORS, messageSelectionOf } from "../actions/messages.ts";
import { type FilterField, PERIOD_FILTERS, withFilters } from "../filters.ts";
import { choiceOf, currentUrl, type Fields, type PageContext } from "../request.ts";
import {
  actionButton,
  badge,
  card,
  code,
  type Content,
  empty,
  type Html,
  muted,
  statusChoices,
  table,
  time,
} from "../ui/components.ts";
import { blockedKeysCard } from "../ui/consumers.ts";
import { formatCount } from "../ui/format.ts";
import type { Page } from "../ui/layout.ts";
import { bulkButtons, messageButtons, messageLink } from "../ui/message_actions.ts";

const PAGE_SIZE = 50;

const STATUS_LABELS: Readonly<Record<ListedState, string>> = statusChoices(LISTED_STATES);

const FILTERS: readonly FilterField[] = [
  { name: "status", label: "Status", choices: STATUS_LABELS },
  { name: "consumer", label: "Consumer" },
  { name: "topic", label: "Topic" },
  { name: "key", label: "Key" },
  { name: "error", label: "Error contains" },
  ...PERIOD_FILTERS,
  { name: "message", label: "Message id" },
  { name: "fingerprint", label: "Fingerprint" },
];

const COLUMNS = {
  Message: "",
  Status: "",
  "Topic and key": "wide",
  Attempts: "number wide",
  When: "number wide",
  Action: "number wide",
};

/** The messages that consumers have not processed, and the keys that they block. */
export async function messagesPage(context: PageContext): Promise<Page> {
  const { consumer, key, after } = context.fields;
  // A search by error may read many rows, so it must not repeat by itself.
  const isLive = after === undefined && !searchesErrors(context.fields);
  return {
    title: consumer === undefined ? "Messages" : `Messages of ${consumer}`,
    section: "failures",
    subtitle: "Messages that consumers have not processed: dead ones and then the others, each newest first.",
    actions: key !== undefined && actionButton(context, "Erase personal data", "erase", { key }),
    ...isLive && { kind: "live" },
    ...await withFilters(context, "messages", FILTERS, () => results(context)),
  };
}

function searchesErrors({ error, fingerprint }: Fields): boolean {
  return error !== undefined || fingerprint !== undefined;
}

async function results(context: PageContext): Promise<Content> {
  const { outbox, fields } = context;
  const { after } = fields;
  const status = choiceOf(fields, "status", STATUS_LABELS);
  const selection = messageSelectionOf(context);
  const { messages, next } = await listMessages(
    outbox,
    definedOptions({ ...selection, statuses: status && [status], after, limit: PAGE_SIZE }),
  );
  const counts = searchesErrors(fields) ? null : await countMessages(outbox, selection);
  const isBlocking = after === undefined && status !== "dead" && counts?.some(({ waiting }) => waiting > 0);
  const rows = messages.map((message) => rowOf(context, message));
  const nothing = next === null
    ? empty("No messages found", "Processed and discarded messages are not listed. Search for one by its id.")
    : empty(`Not among these ${formatCount(MAX_SEARCHED_MESSAGES)} messages`, "Continue, or add a filter.");
  const goTo = (label: string, cursor: string | undefined): Html =>
    html`<a class="button" href="${currentUrl(context, { after: cursor })}">${label}</a>`;
  return [
    counts && statusLinks(context, counts, status),
    isBlocking && await blockedKeysCard(context),
    rows.length > 0
      ? card("Results", table(COLUMNS, rows), toolbar(context, status, messages, counts))
      : card("Results", nothing),
    html`<div class="row">${after && goTo("First page", undefined)}${next && goTo("More messages", next)}</div>`,
  ];
}

/** How many messages match the other filters in each status. Each count links to its messages. */
function statusLinks(context: PageContext, counts: readonly MessageCounts[], chosen: string | undefined): Html {
  const item = (status: string | undefined, label: Content, isEmpty = false): Html => {
    // A phone has no room for the statuses that have no messages.
    const mark = status === chosen ? "aria-current=true" : isEmpty && "class=wide";
    return html`<a href="${currentUrl(context, { status, after: undefined })}" ${mark}>${label}</a>`;
  };
  const links = LISTED_STATES.map((status) => {
    const count = counts.reduce((sum, ofConsumer) => sum + ofConsumer[status], 0);
    return item(status, html`${STATUS_LABELS[status]} <strong>${formatCount(count)}</strong>`, count === 0);
  });
  return html`<div class="row counts" role="group" aria-label="Counts by status">${
    item(undefined, "All")
  }${links}</div>`;
}

/** The actions on all that match the filters, on any page. Discarding them all also takes a choice of status. */
function toolbar(
  context: PageContext,
  status: ListedState | undefined,
  messages: readonly ListedMessage[],
  counts: readonly MessageCounts[] | null,
): Content {
  const { fields, readOnly } = context;
  if (readOnly) return undefined;
  const consumer = fields.consumer ?? (counts?.length === 1 ? counts[0]!.consumer : undefined);
  if (consumer === undefined) return muted("Choose a consumer to act on all that match");
  const isPresent = (state: ListedState): boolean =>
    counts ? counts.some((one) => one[state] > 0) : messages.some((message) => message.state === state);
  const actions = status
    ? bulkMessageActions(status)
    : LISTED_STATES.filter(isPresent).flatMap(bulkMessageActions).filter((action) => !action.startsWith("discard"));
  const selection = Object.fromEntries(MESSAGE_SELECTORS.map((name) => [name, fields[name]]));
  return html`<div class="row toolbar">${bulkButtons(context, { ...selection, consumer, status }, actions)}</div>`;
}

function rowOf(context: PageContext, message: ListedMessage): Content[] {
  const { consumer, topic, key, state, attempts, lastError, receivedAt, nextAttemptAt, diedAt } = message;
  const ofConsumer = context.fields.consumer === undefined &&
    html`<a class="muted" href="${currentUrl(context, { consumer, after: undefined })}">${consumer}</a>`;
  const subject = html`
    <div class="row">${messageLink(message)}${ofConsumer}</div>
    ${lastError && html`<p class="note excerpt">${lastError.split(/\r?\n/, 1)}</p>`}
  `;
  const when = [
    html`<div>${muted(diedAt ? "died " : "arrived ")}${time(context, diedAt ?? receivedAt)}</div>`,
    nextAttemptAt && html`<div>${muted("due ")}${time(context, nextAttemptAt)}</div>`,
  ];
  const repairs = applicableMessageActions(message, context.nowMs).filter((action) => !action.startsWith("discard"));
  return [
    subject,
    badge(state),
    html`<div class="name"><div>${topic}</div>${key && muted(code(key))}</div>`,
    attempts,
    when,
    messageButtons(context, message, repairs),
  ];
}

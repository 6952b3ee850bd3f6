// The filter form of a list page. `readFields` has already trimmed its values.
import { html } from "hono/html";
import {
  type Fields,
  isBadInput,
  type PageContext,
  quoteFilter,
  type RequestError,
  requireIds,
  withUserInput,
} from "./request.ts";
import { type Content, type Html, link, problem } from "./ui/components.ts";
import type { Page } from "./ui/layout.ts";

/** One control of a filter form. */
export interface FilterField {
  readonly name: string;
  readonly label: string;
  readonly placeholder?: string;
  /** Completions for free text. */
  readonly suggestions?: readonly string[];
  /** Labels by value. Makes the control a menu. */
  readonly choices?: Readonly<Record<string, string>>;
}

/** The controls that `periodOf` reads. */
export const PERIOD_FILTERS: readonly FilterField[] = [
  { name: "since", label: "From (UTC)", placeholder: "2h or 2026-01-31" },
  { name: "until", label: "Before (UTC)", placeholder: "2h or 2026-01-31" },
];

/** The message for an invalid `after`. */
export const DAMAGED_LINK = "This link to a later page is damaged. Press Filter to start from the first page.";

/** Renders a filter form above its results. After bad input, the form keeps its values and explains the error. */
export async function withFilters(
  context: PageContext,
  page: string,
  filters: readonly FilterField[],
  results: () => Promise<Content>,
): Promise<Pick<Page, "body" | "status">> {
  try {
    requireIds(context.fields);
    return { body: [filterForm(context, page, filters), await withUserInput(results)] };
  } catch (error) {
    if (!isBadInput(error)) throw error;
    return { status: 400, body: filterForm(context, page, filters, error) };
  }
}

/**
 * On a narrow screen the form is collapsed, unless it has an error to show, and its summary names the active filters.
 * The stylesheet keeps it open on a wide one.
 */
function filterForm(
  { fields }: PageContext,
  page: string,
  filters: readonly FilterField[],
  error?: RequestError,
): Html {
  const controls = filters.map((filter) => control(filter, fields, error));
  const active = filters.flatMap(({ name, label }) => {
    const value = fields[name];
    return value === undefined ? [] : [html`<span class="chip">${label}: ${quoteFilter(value)}</span>`];
  });
  return html`
    <details id="filters" class="card" ${error && "open"}>
      <summary><strong>Filters</strong> ${active}</summary>
      <form class="padded filters" aria-label="Filters">
        <input type="hidden" name="page" value="${page}">
        ${controls}
        <div class="row"><button class="primary">Filter</button>${active.length > 0 && link("Clear", page)}</div>
        ${error && problem(error.message)}
      </form>
    </details>
  `;
}

/** A labelled input or menu that shows the field's current value. */
export function control(filter: FilterField, fields: Fields, error?: RequestError): Html {
  const { name, label, placeholder, suggestions, choices } = filter;
  const [value, invalid] = [fields[name], invalidMark(name, error)];
  if (choices) {
    const options = Object.entries({ "": "Any", ...choices }).map(([choice, text]) =>
      html`<option value="${choice}" ${choice === value?.toLowerCase() && "selected"}>${text}</option>`
    );
    return html`<label>${label} <select name="${name}" ${invalid}>${options}</select></label>`;
  }
  const options = suggestions?.map((text) => html`<option value="${quoteFilter(text)}"></option>`);
  return html`
    <label>
      ${label}
      <input name="${name}" value="${value && quoteFilter(value)}" placeholder="${placeholder}"
        ${options && html`list="${name}-list"`} ${invalid}>
    </label>
    ${options && html`<datalist id="${name}-list">${options}</datalist>`}
  `;
}

/** The attributes that tie a rejected field to its message. */
export function invalidMark(name: string, error: RequestError | undefined): Content {
  return name === error?.field && html`aria-invalid="true" aria-describedby="problem"`;
}

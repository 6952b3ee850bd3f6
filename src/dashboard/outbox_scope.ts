// Keeps the chosen outbox selected as the user navigates, by adding `outbox=NAME` to every link, form and redirect. It
// rewrites the finished response, so that no page can forget the parameter.
import { html } from "hono/html";

/** These match only our own markup, because `<` and `"` are escaped in interpolated text. */
const RELATIVE_URL = /\b(href|action)="\?/g;
const GET_FORM = /<form\b(?![^>]*\b(action=|id="switcher"))[^>]*>/g;

/** Adds the outbox's name to the links, forms and redirect of a response. */
export async function withinOutbox(response: Response, name: string): Promise<Response> {
  const headers = new Headers(response.headers);
  const location = headers.get("location");
  if (location !== null) headers.set("location", urlWithin(location, name));
  const field = String(await html`<input type="hidden" name="outbox" value="${name}">`);
  const body = (await response.text())
    .replaceAll(RELATIVE_URL, `$&${new URLSearchParams({ outbox: name })}&amp;`)
    .replaceAll(GET_FORM, `$&${field}`);
  return new Response(body, { status: response.status, headers });
}

/** Sets the outbox in a URL that has only a query. */
export function urlWithin(url: string, name: string): string {
  const query = new URLSearchParams(url);
  query.set("outbox", name);
  return `?${query}`;
}

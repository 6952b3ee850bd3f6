import { html } from "hono/html";
import { escapeControls, escapeEachLine } from "../../util/escape.ts";
import { href } from "../request.ts";
import { assetUrl } from "./assets.ts";
import { button, type Content, type Html, muted } from "./components.ts";

const SECTIONS = {
  overview: "Overview",
  failures: "Failures",
  deliveries: "Deliveries",
  targets: "Targets",
  events: "Events",
  workers: "Workers",
};

/**
 * The parts of a rendered page that `layout` treats specially when it makes control characters visible: a form's value,
 * which must be submitted unchanged; a `<pre>` block, which keeps its line breaks; and any other character outside
 * printable ASCII, except the templates' own line breaks, which are followed by indentation. Interpolated text cannot
 * imitate the first two, because its `<` and `"` are escaped.
 */
const PART = /value="[^"]*"|<pre\b.*?<\/pre>|(?!\n+ )[^ -~]/gsu;

/** A page's content, without the surrounding layout. */
export interface Page {
  readonly title: string;
  readonly section?: keyof typeof SECTIONS;
  readonly subtitle?: Content;
  readonly actions?: Content;
  readonly body: Content;
  /** A live page refreshes itself. A dialog is narrow and centred. */
  readonly kind?: "live" | "dialog";
  /** Set when the page shows its filters again after bad input. It is then not live. */
  readonly status?: 400;
}

/** What the navigation bar shows to an authorized user. */
export interface Viewer {
  readonly appName: string;
  /** The chosen outbox, if it has a name. */
  readonly outbox?: string | undefined;
  /** The names to choose from. */
  readonly outboxes?: readonly string[];
  readonly actor: string;
  readonly readOnly: boolean;
  readonly canSignOut: boolean;
}

/** Renders a whole document, with control characters shown as escapes. */
export async function layout(page: Page, viewer?: Viewer, notice?: Content): Promise<string> {
  return String(await documentOf(page, viewer, notice)).replaceAll(PART, (part) => {
    if (part.startsWith('value="')) return part;
    return part.startsWith("<pre") ? escapeEachLine(part) : escapeControls(part);
  });
}

function documentOf(page: Page, viewer?: Viewer, notice?: Content): Html {
  const banner = notice && html`
    <div class="banner good" role="status">
      ${notice}
    </div>
  `;
  return html`
    <!DOCTYPE html>
    <html lang="en">
      <head>
        <meta charset="utf-8">
        <meta name="viewport" content="width=device-width, initial-scale=1">
        <title>${[page.title, viewer?.outbox, "owed"].filter(Boolean).join(" · ")}</title>
        <link rel="icon" href="${assetUrl("icon.svg")}">
        <link rel="stylesheet" href="${assetUrl("style.css")}">
        <script type="module" src="${assetUrl("script.js")}"></script>
      </head>
      <body>
        <a class="skip button" href="#content">Skip to content</a>
        <header class="top">
          <a class="brand" href="${href("overview")}">
            <img src="${assetUrl("icon.svg")}" alt="" width="26" height="26">
            owed ${muted(viewer?.appName)}
          </a>
          ${viewer && navigation(page, viewer)}
        </header>
        <main class="stack ${!page.status && page.kind}">
          ${viewer?.outbox && switcher(page, viewer)}
          <div id="stale" class="banner bad" role="alert" hidden>
            <p>This page could not be refreshed and is out of date. Reload it to see why.</p>
          </div>
          ${banner}
          <div id="content" class="stack" tabindex="-1">
            <header class="row spread">
              <div>
                <h1>${page.title}</h1>
                <div class="row muted">${page.subtitle}</div>
              </div>
              <div class="row">${page.actions}</div>
            </header>
            ${page.body}
          </div>
        </main>
      </body>
    </html>
  `;
}

function navigation({ section }: Page, { actor, readOnly, canSignOut }: Viewer): Html {
  const links = Object.entries(SECTIONS).map(([name, label]) =>
    html`<a href="${href(name)}" aria-current="${name === section ? "page" : "false"}">${label}</a>`
  );
  const signOut = html`<form method="post" action="${href("sign-out")}"><button>Sign out</button></form>`;
  return html`
    <nav aria-label="Sections">${links}</nav>
    <form role="search">
      <input type="hidden" name="page" value="search">
      <input id="search" type="search" name="q" aria-label="Search" aria-keyshortcuts="/"
        placeholder="Search by id, key or name">
    </form>
    <div class="row session">
      <button id="live" class="key" aria-pressed="false" title="Refresh automatically" disabled>Live</button>
      ${muted(readOnly ? `${actor} (read-only)` : actor)}
      ${canSignOut && signOut}
    </div>
  `;
}

/** A menu that opens the same section of another outbox. It drops ids and filters, which mean other rows there. */
function switcher({ section = "overview" }: Page, { outbox, outboxes = [] }: Viewer): Html {
  if (outboxes.length < 2) return html`<div class="row">${muted("Outbox")} <strong>${outbox}</strong></div>`;
  const options = outboxes.map((name) => html`<option ${name === outbox && "selected"}>${name}</option>`);
  return html`
    <form id="switcher" class="row">
      <input type="hidden" name="page" value="${section}">
      <label for="outbox">Outbox</label>
      <div><select id="outbox" name="outbox">${options}</select></div>
      <button>Switch</button>
    </form>
  `;
}

/** Explains a failed request. */
export function errorPage(status: number, message: string, backUrl?: string): Page {
  return {
    title: { 403: "Not allowed", 404: "Not found", 500: "Something went wrong" }[status] ?? "Invalid request",
    kind: "dialog",
    body: html`
      <div class="card padded stack">
        <p>${message}</p>
        <div>${backUrl
          ? html`<a class="button" href="${backUrl}">Go back</a>`
          : button("Go to the overview", "overview")}</div>
      </div>
    `,
  };
}

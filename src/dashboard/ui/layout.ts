import { html } from "hono/html";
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

/** Text between tags. Escaping keeps `<` and `>` out of both text and attribute values. */
const TEXT_NODE = />[^<]+/g;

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
  readonly actor: string;
  readonly readOnly: boolean;
  readonly canSignOut: boolean;
}

/**
 * Renders a whole document. Bidirectional control characters are shown as escapes, so that stored text can neither
 * reorder its surroundings nor pass for other text. Attributes keep them, because forms must submit the exact value.
 */
export async function layout(page: Page, viewer?: Viewer, notice?: string): Promise<string> {
  const escape = (control: string): string => `\\u${control.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return String(await documentOf(page, viewer, notice))
    .replaceAll(TEXT_NODE, (text) => text.replaceAll(/\p{Bidi_Control}/gu, escape));
}

function documentOf(page: Page, viewer?: Viewer, notice?: string): Html {
  const banner = notice && html`
    <div class="banner good" role="status">
      <p>${notice}</p>
    </div>
  `;
  return html`
    <!DOCTYPE html>
    <html lang="en">
      <head>
        <meta charset="utf-8">
        <meta name="viewport" content="width=device-width, initial-scale=1">
        <title>${page.title} · owed</title>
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

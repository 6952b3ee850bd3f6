import { Hono } from "hono";
import { type Core, coreOf, listOutboxes, type Outbox } from "../core.ts";
import { currentTime } from "../operations/summaries/samples.ts";
import { disableIdleTimeout } from "../util/idle_timeout.ts";
import { errorType, logger } from "../util/log.ts";
import type { Action } from "./actions/action.ts";
import { hasSubject } from "./actions/erasure.ts";
import { ACTIONS } from "./actions/mod.ts";
import { perform, returnUrl } from "./actions/perform.ts";
import { type CreateDashboardOptions, validateOptions } from "./options.ts";
import { confirmPage } from "./pages/confirm.ts";
import { erasedPage, erasePage, previewUrl } from "./pages/erase.ts";
import { PAGES } from "./pages/mod.ts";
import { search } from "./pages/search.ts";
import { signInPage } from "./pages/sign_in.ts";
import { href, isBadInput, type PageContext, readFields, RequestError } from "./request.ts";
import { Seal } from "./seal.ts";
import { isSameOrigin, SECURITY_HEADERS, TokenSessions } from "./security.ts";
import { ASSETS } from "./ui/assets.ts";
import { errorPage, layout, type Page, type Viewer } from "./ui/layout.ts";
import { noticeOf } from "./ui/notice.ts";
import { urlWithin, withinOutbox } from "./outbox_scope.ts";
import { withOutboxName } from "../util/outbox_name.ts";
import { owedCommand } from "../util/command_line.ts";

const log = logger(["dashboard"]);

interface Choice {
  readonly outbox: Outbox;
  readonly core: Core;
}

type App = Hono<{ Bindings: { server: unknown }; Variables: { viewer: Viewer; chosen: Choice; context: PageContext } }>;

/**
 * Creates the dashboard as a request handler. Route GET and POST requests for one path to it; it needs no base path and
 * owns no timer or socket. Actions are logged under `["owed", "dashboard"]`.
 *
 * Under Bun, pass the handler the server (in Hono, `c.env`), or Bun closes the request for a page that takes 10
 * seconds.
 *
 * Given several outboxes, such as `{ eu, us }`, it has a switcher, and each URL names one in the parameter `outbox`.
 *
 * A script may post an action without the field `preview`. It then changes up to `count` of the rows that match at that
 * moment. Erasing always requires a preview.
 *
 * @throws {TypeError} for an invalid option, or unless exactly one of `token` and `authorize` is given
 *
 * @example Mount it in a Hono application
 * ```ts
 * import { createClient } from "@libsql/client";
 * import { createOutbox } from "@owed/outbox";
 * import { createDashboard } from "@owed/outbox/dashboard";
 * import { libsqlStorage } from "@owed/outbox/libsql";
 * import { Hono } from "hono";
 *
 * await using outbox = createOutbox({ storage: libsqlStorage(createClient({ url: ":memory:" })), receivers: [] });
 * const dashboard = createDashboard(outbox, { token: crypto.randomUUID() });
 *
 * const app = new Hono().all("/admin/outbox", (c) => dashboard(c.req.raw, c.env));
 * console.log((await app.request("/admin/outbox")).status); // 401
 * ```
 */
export function createDashboard(
  outbox: Outbox | Readonly<Record<string, Outbox>>,
  options: CreateDashboardOptions,
): (request: Request, server?: unknown) => Promise<Response>;
/** The same for one outbox. This overload is last because TypeScript's `Parameters<>` uses the last signature. */
export function createDashboard(
  outbox: Outbox,
  options: CreateDashboardOptions,
): (request: Request, server?: unknown) => Promise<Response>;
export function createDashboard(
  outbox: Outbox | Readonly<Record<string, Outbox>>,
  options: CreateDashboardOptions,
): (request: Request, server?: unknown) => Promise<Response> {
  const outboxes = listOutboxes(outbox, "create the dashboard")
    .map((outbox) => ({ outbox, core: coreOf(outbox, "create the dashboard") }));
  validateOptions(options);
  const app: App = new Hono({
    getPath: ({ url }) => `/${encodeURIComponent(new URL(url).searchParams.get("page") || "overview")}`,
  });

  app.use(async (c, next) => {
    for (const [name, value] of Object.entries(SECURITY_HEADERS)) c.header(name, value);
    c.header("cache-control", "no-store");
    if (c.req.method === "POST" && !isSameOrigin(c.req.raw, options.origins)) {
      throw new RequestError(
        403,
        "This form came from another site. Behind a proxy, forward Host or X-Forwarded-Host.",
      );
    }
    await next();
  });
  for (const [name, { type, text }] of Object.entries(ASSETS)) {
    app.get(`/${name}`, (c) => c.body(text, 200, { "content-type": type, "cache-control": "private, max-age=86400" }));
  }
  requireUser(app, options, outboxes[0]!.core.identity.app);
  chooseOutbox(app, outboxes);
  app.use(async (c, next) => {
    disableIdleTimeout(c.req.raw, c.env.server);
    const { chosen, viewer: { actor, readOnly } } = c.var;
    const seal = new Seal(c.req.raw);
    const { outbox: _, ...fields } = seal.reveal(await readFields(c.req.raw, { allowsPreview: !readOnly }));
    c.set("context", { ...chosen, actor, readOnly, fields, seal, nowMs: await currentTime(chosen.core) });
    await next();
    if (seal.newCookie) c.header("set-cookie", seal.newCookie, { append: true });
  });
  addPages(app);
  app.notFound((c) => c.html(layout(errorPage(404, "There is no such page."), c.var.viewer), 404));
  app.onError((error, c) => {
    const viewer = c.get("viewer");
    if (error instanceof RequestError) {
      return c.html(layout(errorPage(error.status, error.message), viewer), error.status);
    }
    log.error("dashboard page {page} failed with {error}", { page: c.req.path, error: errorType(error) });
    const message = viewer
      ? `The request failed with ${errorType(error)}. Run "${
        owedCommand("check")
      }" to see whether the database is reachable and migrated.`
      : "Authorization failed. See the application's log.";
    return c.html(layout(errorPage(500, message), viewer), 500);
  });
  return async (request, server) => await app.fetch(request, { server });
}

/** Closes all routes added after this call to unauthorized requests. */
function requireUser(app: App, { token, authorize, readOnly }: CreateDashboardOptions, appName: string): void {
  const sessions = token === undefined ? undefined : new TokenSessions(token);
  if (sessions) {
    app.post("/sign-in", async (c) => {
      const { token = "", name = "", next = "" } = await readFields(c.req.raw);
      const cookie = sessions.signIn(c.req.raw, token, name);
      if (cookie === undefined) return c.html(layout(signInPage(next, { name })), 401);
      c.header("set-cookie", cookie);
      // Re-encoded as a query, so that it cannot lead off the dashboard.
      return c.redirect(`?${new URLSearchParams(next || href("overview"))}`, 303);
    });
    app.get("/sign-in", (c) => c.redirect(href("overview")));
  }
  app.use(async (c, next) => {
    const user = sessions ? sessions.userOf(c.req.raw) : await authorize!(c.req.raw);
    if (user instanceof Response) return user;
    if (!user && sessions) {
      const destination = c.req.path === "/sign-out" ? "" : new URL(c.req.url).search;
      return c.html(layout(signInPage(destination)), 401, { "www-authenticate": "Bearer" });
    }
    if (!user) throw new RequestError(403, "You do not have access to this dashboard.");
    if (typeof user.actor !== "string" || user.actor.trim() === "") {
      throw new RequestError(403, 'To admit a user, the authorize function must return { actor: "name" }.');
    }
    c.set("viewer", {
      appName,
      actor: user.actor,
      readOnly: Boolean(readOnly || user.readOnly),
      canSignOut: !!sessions,
    });
    return await next();
  });
  if (!sessions) return;
  app.post("/sign-out", (c) => {
    c.header("set-cookie", sessions.signOut(c.req.raw));
    return c.redirect(href("overview", { outbox: c.req.query("outbox") }), 303);
  });
}

/** Serves the routes added after this call from the outbox that the URL names. */
function chooseOutbox(app: App, outboxes: readonly Choice[]): void {
  const names = outboxes.flatMap(({ core }) => core.name ?? []);
  app.use(async (c, next) => {
    const { search, searchParams } = new URL(c.req.url);
    // A repeated `outbox` parameter is joined so that it matches no name: `authorize` may have checked either value.
    const asked = searchParams.has("outbox") ? searchParams.getAll("outbox").join() : undefined;
    const name = names.length === 0 ? undefined : asked ?? (names[1] ? undefined : names[0]);
    // Redirect to the first outbox instead of just showing it, so that `authorize` sees its name in the URL.
    if (name === undefined && names.length > 0 && c.req.method !== "POST") {
      return c.redirect(urlWithin(search, names[0]!));
    }
    const chosen = outboxes.find(({ core }) => core.name === name);
    if (chosen === undefined) {
      throw new RequestError(name ? 404 : 400, `The URL's "outbox" must be one of ${names.join(", ")}.`);
    }
    c.set("chosen", chosen);
    c.set("viewer", { ...c.var.viewer, appName: chosen.core.identity.app, outbox: name, outboxes: names });
    await withOutboxName(name, next);
    if (name === undefined) return;
    const response = await withinOutbox(c.res, name);
    // Hono would copy the old response's headers over the new ones.
    c.res = undefined;
    c.res = response;
  });
}

function addPages(app: App): void {
  for (const [name, render] of Object.entries({ ...PAGES, erased: erasedPage })) {
    app.get(`/${name}`, async (c) => {
      const { context, viewer } = c.var;
      const page = await render(context);
      return c.html(layout(page, viewer, noticeOf(context)), page.status);
    });
  }
  app.get("/search", async (c) => {
    const found = await search(c.var.context);
    return typeof found === "string" ? c.redirect(found) : c.html(layout(found, c.var.viewer));
  });
  app.post("/previewErasure", (c) => c.redirect(previewUrl(c.var.context), 303));
  for (const [name, action] of Object.entries(ACTIONS)) {
    app.on(["GET", "POST"], `/${name}`, async (c) => {
      const { context, viewer } = c.var;
      if (context.readOnly) throw new RequestError(403, "Your access is read-only.");
      try {
        if (c.req.method === "POST") return c.redirect(await perform(name, action, context), 303);
        const { fields } = context;
        const asksWhose = name === "erase" && !hasSubject(fields) && (fields.sealed ?? fields.others) === undefined;
        return c.html(layout(asksWhose ? erasePage(context) : await confirmPage(name, action, context), viewer));
      } catch (error) {
        if (!isBadInput(error)) throw error;
        return c.html(layout(await rejectedPage(name, action, context, error), viewer), 400);
      }
    });
  }
}

/** Shows the form again as it was filled in, unless the selection itself is invalid. */
async function rejectedPage(name: string, action: Action, context: PageContext, error: RequestError): Promise<Page> {
  try {
    return await confirmPage(name, action, context, error);
  } catch (cause) {
    if (!isBadInput(cause)) throw cause;
    return name === "erase" ? erasePage(context, cause) : errorPage(400, cause.message, returnUrl(context));
  }
}

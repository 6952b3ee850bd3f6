import { type Context, Hono } from "hono";
import { isOutboxRecord, listOutboxes, type Outbox } from "../core.ts";
import { disableIdleTimeout } from "../util/idle_timeout.ts";
import { errorType, logger } from "../util/log.ts";
import { withOutboxName } from "../util/outbox_name.ts";
import { parseDeadline } from "./deliver.ts";
import type { CreateHealthAppOptions } from "./options.ts";
import { endpointsOf, type OutboxEndpoints } from "./outbox_endpoints.ts";
import type { ProbeResult } from "./probes.ts";
import { exposition } from "./prometheus.ts";
import { hasBearerToken } from "./token.ts";

const log = logger(["http"]);
const PROMETHEUS = "text/plain; version=0.0.4; charset=utf-8";

/** A Hono application. Written as `InstanceType` so that the API documentation references no external type. */
export type HealthApp = InstanceType<typeof import("hono")["Hono"]>;

/**
 * Creates a Hono application with an outbox's health probes and Prometheus metrics:
 *
 * - `GET /livez`: 503 if a relay loop in this process has stalled, or a failed worker was not restarted. Does not
 *   query the database.
 * - `GET /readyz` (alias `/healthz`): 200 if the database is reachable, fully migrated, and grants the privileges that
 *   a relay in this process needs. It must also be writable once the process delivers, fires or consumes. 503
 *   otherwise, and during shutdown.
 * - `GET /metrics`: Prometheus text. Counters start when the outbox's first app is created. It has no authentication,
 *   even with a `token`, so guard it on a public port.
 * - `POST /deliver`, only with a `token`: runs due deliveries within a deadline (`?deadline=25s`), for use with an
 *   external scheduler. Returns a {@linkcode DeliverAnswer} as JSON, or 401 without the token. Returns 503 if the
 *   outbox is not ready, or if work is still running at the deadline; that work continues, and `outbox.close()` waits
 *   for it.
 *
 * The app monitors the relays and consumers of the same outbox. After one ends with an error, `/readyz` returns 503
 * until another is started for the same lanes or consumer; if a broker failed, it only warns. `/livez` returns 503 too,
 * but if the database or a broker was the cause, only once the timeout `patience` has passed without a restart. The app
 * owns no timer or socket.
 *
 * `Bun.serve` closes a request after 10 silent seconds. `POST /deliver` turns that off if it gets Bun's server, so pass
 * that on if you wrap the app, as in `app.fetch(request, server)`.
 *
 * Given several outboxes, such as `{ eu, us }`, it answers for all of them under `outboxes`, or for one with
 * `?outbox=NAME`. `/readyz` then returns 200 while any is ready, since the process still serves that one.
 *
 * @throws {TypeError | RangeError} for an unknown option or one out of range, naming it and what is allowed
 *
 * @example Mount it in your application
 * ```ts
 * import { createClient } from "@libsql/client";
 * import { createOutbox } from "@owed/outbox";
 * import { createHealthApp } from "@owed/outbox/http";
 * import { libsqlStorage } from "@owed/outbox/libsql";
 * import { Hono } from "hono";
 * import { bearerAuth } from "hono/bearer-auth";
 *
 * const storage = libsqlStorage(createClient({ url: ":memory:" }));
 * await using outbox = createOutbox({ storage, receivers: [] });
 *
 * const app = new Hono();
 * app.use("/outbox/metrics", bearerAuth({ token: crypto.randomUUID() })); // use your scraper's token
 * app.route("/outbox", createHealthApp(outbox, { timeout: { seconds: 1 } }));
 * console.log(await (await app.request("/outbox/livez")).text()); // {"status":"alive","loops":[]}
 * ```
 */
export function createHealthApp(
  outbox: Outbox | Readonly<Record<string, Outbox>>,
  options?: CreateHealthAppOptions,
): HealthApp;
/** The same for one outbox. This overload is last because TypeScript's `Parameters<>` uses the last signature. */
export function createHealthApp(outbox: Outbox, options?: CreateHealthAppOptions): HealthApp;
export function createHealthApp(
  outbox: Outbox | Readonly<Record<string, Outbox>>,
  options: CreateHealthAppOptions = {},
): HealthApp {
  const all = listOutboxes(outbox, "make the health app").map((one) => endpointsOf(one, options));
  const isRecord = isOutboxRecord(outbox);
  const { token } = options;

  const requested = (c: Context): OutboxEndpoints[] => {
    const wanted = isRecord ? c.req.query("outbox") : undefined;
    return all.filter(({ name }) => wanted === undefined || name === wanted);
  };
  const unknown = (c: Context): Response => {
    const problem = `outbox must be one of ${all.map(({ name }) => name).join(", ")}`;
    return c.json({ status: "refused", problem }, 404);
  };
  const respond = async (c: Context, summarize: Summarize, ask: (one: OutboxEndpoints) => Answer | Promise<Answer>) => {
    const asked = requested(c);
    if (asked.length === 0) return unknown(c);
    if (!isRecord || c.req.query("outbox") !== undefined) return send(c, await ask(asked[0]!));
    const answers = await Promise.all(asked.map(async (one) => {
      try {
        return await ask(one);
      } catch (error) {
        return { ok: false, body: withOutboxName(one.name, () => failure(c, error)) };
      }
    }));
    const { ok, body } = summarize(answers);
    const outboxes = Object.fromEntries(asked.map(({ name }, index) => [name, answers[index]!.body]));
    return send(c, { ok, body: { ...body, outboxes } });
  };

  const app = new Hono();
  app.use(async (c, next) => {
    await next();
    c.header("cache-control", "no-store");
  });
  app.onError((error, c) => c.json(failure(c, error), 500));
  app.get("/livez", (c) => respond(c, allAlive, (one) => one.live()));
  for (const path of ["/readyz", "/healthz"]) app.get(path, (c) => respond(c, anyReady, (one) => one.ready()));
  app.get("/metrics", async (c) => {
    const registries = await Promise.all(requested(c).map((one) => one.metrics()));
    return registries.length === 0 ? unknown(c) : c.body(exposition(registries), 200, { "content-type": PROMETHEUS });
  });
  if (token === undefined) return app;

  app.all("/deliver", async (c) => {
    if (!hasBearerToken(c.req.header("authorization"), token)) {
      c.header("www-authenticate", "Bearer");
      return c.json({ status: "refused", problem: "Authorization: Bearer with the token is required" }, 401);
    }
    if (c.req.method !== "POST") {
      c.header("allow", "POST");
      return c.json({ status: "refused", problem: "POST is required" }, 405);
    }
    disableIdleTimeout(c.req.raw, c.env);
    const deadlineMs = parseDeadline(c.req.query("deadline"));
    if (deadlineMs !== null) return await respond(c, allDelivered, (one) => one.deliver(deadlineMs));
    return c.json(
      { status: "refused", problem: "deadline must be a duration such as 25s, 2m or 500ms, up to 1h" },
      400,
    );
  });
  return app;
}

type Answer = ProbeResult<object>;

/** Gives one verdict on the answers of several outboxes. */
type Summarize = (answers: readonly Answer[]) => Answer;

function allAlive(answers: readonly Answer[]): Answer {
  const ok = answers.every(({ ok }) => ok);
  return { ok, body: { status: ok ? "alive" : "stalled" } };
}

function anyReady(answers: readonly Answer[]): Answer {
  const ready = answers.filter(({ ok }) => ok).length;
  if (ready > 0) return { ok: true, body: { status: ready === answers.length ? "ready" : "degraded" } };
  const isDraining = answers.some(({ body }) => "status" in body && body.status === "draining");
  return { ok: false, body: { status: isDraining ? "draining" : "unavailable" } };
}

function allDelivered(answers: readonly Answer[]): Answer {
  return { ok: answers.every(({ ok }) => ok), body: { more: answers.some(({ body }) => "more" in body && body.more) } };
}

function failure(c: Context, error: unknown): object {
  log.error("{path} failed with {error}", { path: c.req.path, error: errorType(error) });
  return { status: "failed", problem: errorType(error) };
}

function send(c: Context, { ok, body }: Answer): Response {
  return c.json(body, ok ? 200 : 503);
}

import { type Context, Hono } from "hono";
import { coreOf, type Outbox } from "../core.ts";
import { errorType, logger } from "../util/log.ts";
import { backlogSnapshot, inboxSnapshot, isReadOnly, pendingMigrations } from "../operations/monitoring.ts";
import { missingRights } from "../operations/privileges.ts";
import { deliver } from "./deliver.ts";
import { CachedQuery } from "./cached_query.ts";
import { metricsOf } from "./metrics.ts";
import { type CreateHealthAppOptions, resolveCreateHealthAppOptions } from "./options.ts";
import { checkLiveness, checkReadiness, findDatabaseProblem, type ProbeResult } from "./probes.ts";
import { hasBearerToken } from "./token.ts";
import { deliveryStateOf } from "../delivery/state.ts";

const log = logger(["http"]);
// Privileges rarely change.
const PRIVILEGES_MAX_AGE_MS = 5_000;
const PROMETHEUS = "text/plain; version=0.0.4; charset=utf-8";

/** A Hono application. Written as `InstanceType` so that the API documentation references no external type. */
export type HealthApp = InstanceType<typeof import("hono")["Hono"]>;

/**
 * Creates a Hono application with an outbox's health probes and Prometheus metrics:
 *
 * - `GET /livez`: 503 if a relay loop in this process has stalled, otherwise 200. Does not query the database.
 * - `GET /readyz` (alias `/healthz`): 200 if the database is reachable, fully migrated, and grants the privileges that
 *   a relay in this process needs. It must also be writable once the process delivers, fires or consumes. 503 otherwise,
 *   and during shutdown.
 * - `GET /metrics`: Prometheus text. Counters start when the outbox's first app is created.
 * - `POST /deliver`, only with a `token`: runs due deliveries within a deadline (`?deadline=25s`), for use with an
 *   external scheduler. Returns a {@linkcode DeliverAnswer} as JSON, or 401 without the token. Returns 503 if the outbox
 *   is not ready, or if work is still running at the deadline; that work continues, and `outbox.close()` waits for it.
 *
 * The app monitors relays started by `runRelay` with the same outbox. It owns no timer or listening socket.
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
 *
 * const storage = libsqlStorage(createClient({ url: ":memory:" }));
 * await using outbox = createOutbox({ storage, receivers: [] });
 *
 * const app = new Hono();
 * app.route("/outbox", createHealthApp(outbox, { timeout: { seconds: 1 } }));
 * console.log(await (await app.request("/outbox/livez")).text()); // {"status":"alive","loops":[]}
 * ```
 */
export function createHealthApp(outbox: Outbox, options: CreateHealthAppOptions = {}): HealthApp {
  const core = coreOf(outbox, "make the health app");
  const resolved = resolveCreateHealthAppOptions(core, options);
  const { signal, heartbeatTimeoutMs, timeoutMs, maxAgeMs, token } = resolved;
  const metrics = metricsOf(core);
  const queries = {
    schema: new CachedQuery(() => pendingMigrations(core), { timeoutMs, maxAgeMs: 0 }),
    readOnly: new CachedQuery(() => isReadOnly(core), { timeoutMs, maxAgeMs: 0 }),
    rights: new CachedQuery(() => missingRights(core), { timeoutMs, maxAgeMs: PRIVILEGES_MAX_AGE_MS }),
  };
  const health = new CachedQuery(() => backlogSnapshot(core), { timeoutMs, maxAgeMs });
  const inboxes = new CachedQuery(() => inboxSnapshot(core), { timeoutMs, maxAgeMs });

  const app = new Hono();
  app.use(async (c, next) => {
    await next();
    c.header("cache-control", "no-store");
  });
  app.onError((error, c) => {
    log.error("{path} failed with {error}", { path: c.req.path, error: errorType(error) });
    return c.json({ status: "failed", problem: errorType(error) }, 500);
  });
  const ready = async (c: Context) => respond(c, await checkReadiness(core, queries, signal));
  app.get("/livez", (c) => respond(c, checkLiveness(core, heartbeatTimeoutMs)));
  app.get("/readyz", ready);
  app.get("/healthz", ready);
  app.get("/metrics", async (c) => c.body(await metrics.text(health, inboxes), 200, { "content-type": PROMETHEUS }));
  if (token === undefined) return app;

  // Start tracking now, so the first request can use durations measured by a relay.
  deliveryStateOf(core).trackDurations();
  app.all("/deliver", async (c) => {
    if (!hasBearerToken(c.req.header("authorization"), token)) {
      c.header("www-authenticate", "Bearer");
      return c.json({ status: "refused", problem: "Authorization: Bearer with the token is required" }, 401);
    }
    if (c.req.method !== "POST") {
      c.header("allow", "POST");
      return c.json({ status: "refused", problem: "POST is required" }, 405);
    }
    return await deliver(c, outbox, resolved, () => findDatabaseProblem(queries, true));
  });
  return app;
}

function respond(c: Context, { ok, body }: ProbeResult): Response {
  return c.json(body, ok ? 200 : 503);
}

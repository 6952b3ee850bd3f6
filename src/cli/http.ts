import process from "node:process";
import type { Outbox } from "../core.ts";
import type { HealthApp } from "../http/health_app.ts";
import type { RunningServer } from "../http/serve.ts";
import { requireToken } from "../http/token.ts";
import { logger } from "../util/log.ts";
import { UsageError } from "./exit_codes.ts";

const log = logger(["relay"]);

/** The default port for probes and metrics: OWED on a phone keypad. */
export const DEFAULT_PORT = 6933;
/** The default address for probes and metrics. */
export const DEFAULT_HOST = "127.0.0.1";

/** The HTTP options of `owed run`. */
export interface HttpArguments {
  readonly port: number | undefined;
  readonly host: string | undefined;
  readonly noHttp: boolean;
  readonly dashboard?: boolean;
  readonly readOnlyDashboard?: boolean;
}

/** The listen address, the delivery endpoint's token and the dashboard's options. */
export interface HttpSettings {
  readonly host: string;
  readonly port: number;
  readonly token: string | undefined;
  readonly dashboard: { readonly token: string; readonly readOnly: boolean } | undefined;
}

/**
 * Resolves settings from arguments, then `OWED_PORT` and `OWED_HOST`, then defaults. Undefined with `--no-http`.
 *
 * @throws {UsageError} naming the argument or variable
 */
export function httpSettings(args: HttpArguments): HttpSettings | undefined {
  const { port, host, noHttp, readOnlyDashboard: readOnly = false } = args;
  const hasDashboard = args.dashboard || readOnly;
  if (noHttp) {
    if (hasDashboard) throw new UsageError("the dashboard needs the HTTP server; leave out --no-http");
    if (port === undefined && host === undefined) return undefined;
    throw new UsageError("--no-http serves nothing, so it takes no --port and no --host; leave it out");
  }
  return {
    port: port ?? portFromEnvironment(),
    host: host ?? (process.env.OWED_HOST || DEFAULT_HOST),
    token: tokenFromEnvironment("OWED_DELIVER_TOKEN", "POST /deliver"),
    dashboard: hasDashboard ? { token: dashboardToken(), readOnly } : undefined,
  };
}

function portFromEnvironment(): number {
  const given = process.env.OWED_PORT || String(DEFAULT_PORT);
  if (/^\d{1,5}$/.test(given) && Number(given) <= 65_535) return Number(given);
  throw new UsageError(`Cannot use OWED_PORT="${given}": expected a port, 0 to 65535; 0 picks a free port`);
}

function dashboardToken(): string {
  const token = tokenFromEnvironment("OWED_DASHBOARD_TOKEN", "the dashboard");
  if (token !== undefined) return token;
  throw new UsageError(
    'the dashboard needs a token; set OWED_DASHBOARD_TOKEN, for example to the output of "openssl rand -hex 24"',
  );
}

function tokenFromEnvironment(variable: string, feature: string): string | undefined {
  const token = process.env[variable] || undefined;
  try {
    if (token !== undefined) requireToken(token, feature);
  } catch (error) {
    throw new UsageError(`Cannot use ${variable}: ${(error as Error).message}`);
  }
  return token;
}

/** Serves probes and the optional dashboard until disposed. Its modules load lazily, so other commands start faster. */
export class HealthServer implements AsyncDisposable {
  readonly #settings: HttpSettings;
  #app: HealthApp | undefined;
  #server: RunningServer | undefined;

  constructor(settings: HttpSettings) {
    this.#settings = settings;
  }

  /** Answers the probes until there is an outbox. `findError` returns the database error that delays it. */
  async serveStarting(findError: () => unknown): Promise<void> {
    const { createStartingApp } = await import("../http/starting_app.ts");
    await this.#switchTo(createStartingApp(findError));
  }

  async serve(outbox: Outbox | Readonly<Record<string, Outbox>>, signal: AbortSignal): Promise<void> {
    const { token, dashboard } = this.#settings;
    const { createHealthApp } = await import("../http/health_app.ts");
    const app = createHealthApp(outbox, { signal, ...(token === undefined ? {} : { token }) });
    if (dashboard) {
      const { createDashboard } = await import("../dashboard/mod.ts");
      const handler = createDashboard(outbox, dashboard);
      for (const path of ["/dashboard", "/dashboard/"]) app.all(path, (c) => handler(c.req.raw));
      app.get("/", (c) => c.redirect("dashboard"));
    }
    await this.#switchTo(app);
    if (dashboard) log.info("dashboard at {url}", { url: `${this.#server!.url}/dashboard` });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const server = this.#server;
    this.#server = undefined;
    await server?.close();
  }

  /** @throws {Error} if it cannot listen on the address */
  async #switchTo(app: HealthApp): Promise<void> {
    this.#app = app;
    if (this.#server) return;
    const { host, port } = this.#settings;
    const { serveApp } = await import("../http/serve.ts").catch((cause) => {
      // The server imports this helper, which an older Hono lacks.
      const remedy = /defineWebSocketHelper/.test(String(cause))
        ? "upgrade the application's Hono to 4.7 or later"
        : "check that hono and @hono/node-server are installed, and that no import map redirects them";
      throw new Error(`Cannot serve the probes: Hono's server does not load; ${remedy}, or pass --no-http`, { cause });
    });
    try {
      this.#server = await serveApp({ fetch: (...request) => this.#app!.fetch(...request) }, host, port);
    } catch (error) {
      throw new Error(`${(error as Error).message}; choose another --port (0 picks a free port), or --no-http`);
    }
    log.info("probes and metrics at {url}", { url: this.#server.url });
  }
}

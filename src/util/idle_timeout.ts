interface BunServer {
  timeout?(request: Request, seconds: number): void;
}

/**
 * Stops `Bun.serve` from closing a request whose response takes longer than its idle timeout, 10 seconds by default.
 * Bun does that only to requests without a body. Call this after authentication, since the connection may stay open.
 *
 * @param env the second argument of a fetch handler: under Bun the server, or by Hono's convention `{ server }`
 */
export function disableIdleTimeout(request: Request, env: unknown): void {
  if (!("Bun" in globalThis)) return;
  const server = ((env as { server?: unknown } | undefined)?.server ?? env) as BunServer | undefined;
  if (typeof server?.timeout === "function") server.timeout(request, 0);
}

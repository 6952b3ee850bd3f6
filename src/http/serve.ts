import { serve } from "@hono/node-server";
import type { AddressInfo } from "node:net";
import type { Server } from "node:http";
import type { HealthApp } from "./health_app.ts";

// Time for in-flight responses to finish on close.
const CLOSE_GRACE_MS = 500;

/** A listening HTTP server. */
export interface RunningServer {
  /** The base URL, such as `http://127.0.0.1:6933`. */
  readonly url: string;
  /** Stops listening. Closes idle connections immediately, and active ones after a short grace period. */
  close(): Promise<void>;
}

/**
 * Serves an app over HTTP on any runtime, without keeping the process alive.
 *
 * @throws {Error} if it cannot listen on that address
 */
export async function serveApp(app: Pick<HealthApp, "fetch">, host: string, port: number): Promise<RunningServer> {
  const listening = Promise.withResolvers<AddressInfo>();
  const server = serve(
    { fetch: app.fetch, hostname: host, port, overrideGlobalObjects: false },
    listening.resolve,
  ) as Server;
  server.on("error", (error) => listening.reject(error));
  let address: AddressInfo;
  try {
    address = await listening.promise;
  } catch (error) {
    throw cannotListen(host, port, error);
  }
  server.unref();
  const name = host.includes(":") ? `[${host}]` : host;
  return { url: `http://${name}:${address.port}`, close: () => closeServer(server) };
}

function closeServer(server: Server): Promise<void> {
  return new Promise((resolve) => {
    const end = setTimeout(() => server.closeAllConnections(), CLOSE_GRACE_MS);
    server.close(() => {
      clearTimeout(end);
      resolve();
    });
    // Keep-alive connections would otherwise delay closing.
    server.closeIdleConnections();
  });
}

function cannotListen(host: string, port: number, error: unknown): Error {
  const { code } = error as { code?: unknown };
  return new Error(`Cannot listen on ${host}:${port}: ${REASONS[String(code)] ?? "the system refuses it"}`, {
    cause: error,
  });
}

const NO_ADDRESS = "this machine has no such address";
// Runtimes use different codes for non-local addresses and unknown hosts.
const REASONS: Readonly<Record<string, string>> = {
  EADDRINUSE: "the port is in use",
  EACCES: "permission denied",
  EADDRNOTAVAIL: NO_ADDRESS,
  EINVAL: NO_ADDRESS,
  ENOTFOUND: NO_ADDRESS,
};

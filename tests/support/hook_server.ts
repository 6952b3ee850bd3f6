import type { Buffer } from "node:buffer";
import { createServer, type IncomingHttpHeaders } from "node:http";
import { createServer as createTlsServer, type ServerOptions } from "node:https";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { withBody } from "./http_server.ts";

/** A recorded request. */
export interface RecordedRequest {
  readonly method: string;
  readonly path: string;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

/** The response to send. Without one, the request hangs. */
export interface HookResponse {
  readonly status: number;
  readonly headers?: Record<string, string>;
  readonly body?: string;
}

/** An HTTP server that records its requests. */
export interface HookServer extends AsyncDisposable {
  readonly url: string;
  readonly port: number;
  readonly hooked: RecordedRequest[];
  /** The number of TCP connections accepted so far. */
  readonly connections: number;
}

/** Starts the server, which responds with 204 by default. */
export async function hookServer(
  answer: (request: RecordedRequest) => HookResponse | undefined = () => ({ status: 204 }),
  { host = "127.0.0.1", port = 0, tls }: { host?: string; port?: number; tls?: ServerOptions } = {},
): Promise<HookServer> {
  const hooked: RecordedRequest[] = [];
  const listener = withBody((body, { method = "", url = "", headers }, response) => {
    const one = { method, path: url, headers, body };
    hooked.push(one);
    const given = answer(one);
    if (given) response.writeHead(given.status, given.headers).end(given.body);
  });
  const server = tls ? createTlsServer(tls, listener) : createServer(listener);
  let connections = 0;
  server.on("connection", () => connections++);
  server.listen(port, host);
  await once(server, "listening");
  port = (server.address() as AddressInfo).port;
  return {
    url: `${tls ? "https" : "http"}://${host.includes(":") ? `[${host}]` : host}:${port}`,
    port,
    hooked,
    get connections() {
      return connections;
    },
    async [Symbol.asyncDispose]() {
      const closed = once(server, "close");
      server.close();
      server.closeAllConnections();
      await closed;
    },
  };
}

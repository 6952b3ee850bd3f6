/**
 * Customers' webhook endpoints, each an HTTP server on its own loopback port.
 * @module
 */
import { once } from "node:events";
import { createServer, type RequestListener, type Server } from "node:http";
import type { AddressInfo } from "node:net";

/** Endpoints that behave alike, and their traffic. */
export interface Group {
  readonly name: string;
  readonly count: number;
  readonly fault?: "hangs" | "refuses" | "throttles";
  /** How long an accepted request takes. */
  readonly answerMs?: number;
  /** Each endpoint gets `events` events together, every `periodSeconds`. */
  readonly events: number;
  readonly periodSeconds: number;
}

/** What a throttling endpoint allows. Like nginx, it answers the rest with 503 and no Retry-After. */
const RATE_LIMIT = { perSecond: 2, burst: 5 };

/** The running servers of one group. */
export class Endpoints implements Disposable {
  readonly group: Group;
  readonly ports: number[] = [];
  /** The ids of the accepted webhooks. */
  readonly accepted: Set<string> = new Set();
  fired = 0;
  requests = 0;
  readonly #servers: Server[] = [];

  constructor(group: Group) {
    this.group = group;
  }

  async listen(): Promise<void> {
    for (let i = 0; i < this.group.count; i++) {
      const server = createServer(this.#listener()).listen(0, "127.0.0.1");
      this.#servers.push(server);
      await once(server, "listening");
      this.ports.push((server.address() as AddressInfo).port);
    }
  }

  #listener(): RequestListener {
    const { fault, answerMs = 0 } = this.group;
    const admits = fault === "throttles" ? tokenBucket() : () => true;
    return (request, response) => {
      this.requests++;
      request.resume();
      if (fault === "hangs") return;
      if (!admits()) return void response.writeHead(503).end();
      this.accepted.add(String(request.headers["webhook-id"]));
      setTimeout(() => response.writeHead(204).end(), answerMs);
    };
  }

  /** Stops the servers, after which their ports refuse connections. */
  close(): void {
    for (const server of this.#servers.splice(0)) {
      server.close();
      server.closeAllConnections();
    }
  }

  [Symbol.dispose](): void {
    this.close();
  }
}

function tokenBucket(): () => boolean {
  let tokens = RATE_LIMIT.burst;
  let filledAt = performance.now();
  return () => {
    const now = performance.now();
    tokens = Math.min(RATE_LIMIT.burst, tokens + (now - filledAt) / 1000 * RATE_LIMIT.perSecond);
    filledAt = now;
    if (tokens < 1) return false;
    tokens--;
    return true;
  };
}

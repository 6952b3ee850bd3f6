/**
 * Gets postgres.js 3 past a host that does not answer, or is starting or shutting down. The driver then fails its query
 * instead of trying the next host. The storage replaces the pool, and a new pool would begin with the same host forever.
 */
import type { Client } from "../../client.ts";
import { codeOf } from "../../errors.ts";
import type { ParsedOptions } from "../types.ts";

/** The hosts of a connection string, each with the port at the same index. */
interface Servers {
  readonly host: string[];
  readonly port: number[];
}

const CANNOT_CONNECT_NOW = "57P03";

/** When a connection to each `host:port` last failed, in monotonic time. */
const failedAt = new Map<string, number>();

/** Returns a client that records which of its hosts fail, if it has several. */
export function recordingSilentHosts<Tx>(client: Client<Tx>, { host = [], port = [] }: ParsedOptions): Client<Tx> {
  if (host.length < 2) return client;
  const record = (error: { readonly address: string; readonly port: number }): never => {
    if (codeOf(error) === "CONNECT_TIMEOUT" && host.includes(error.address)) {
      failedAt.set(`${error.address}:${error.port}`, performance.now());
    }
    // This error names no host. Moving the first one to the end each time brings the primary ahead of the culprit.
    if (codeOf(error) === CANNOT_CONNECT_NOW) failedAt.set(`${host[0]}:${port[0]}`, performance.now());
    throw error;
  };
  return {
    ...client,
    run: (...args) => client.run(...args).catch(record),
    transaction: (...args) => client.transaction(...args).catch(record),
    listen: (...args) => client.listen(...args).catch(record),
  };
}

/** Moves the hosts that have failed to the end, the latest last. */
export function silentHostsLast({ host, port }: Servers): Servers {
  const timeOf = (index: number): number => failedAt.get(`${host[index]}:${port[index]}`) ?? 0;
  const order = [...host.keys()].sort((a, b) => timeOf(a) - timeOf(b));
  return { host: order.map((index) => host[index]!), port: order.map((index) => port[index]!) };
}

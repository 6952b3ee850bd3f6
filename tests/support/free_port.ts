import { randomInt } from "node:crypto";
import { once } from "node:events";
import { createServer, type Server } from "node:net";

const FIRST_PORT = 20_000;
/** Listening this far above a port reserves it. */
const PORT_COUNT = 6_000;

/**
 * A port on 127.0.0.1 that nothing listens on. It is taken from below the range that the system hands out for outgoing
 * connections: a client that reconnects to a stopped server in that range can connect to itself, or have its port taken.
 *
 * No other call returns it while this process lives, so it stays free until a server starts, and while that is stopped.
 */
export function freePort(): Promise<number> {
  return freePortAmong(FIRST_PORT, PORT_COUNT);
}

/**
 * A free port for a node of Redis Cluster, which also listens 10,000 above it; Redis 6.2 has no setting for that. The
 * second port lies between the reservations and the system's range.
 */
export function freeRedisClusterPort(): Promise<number> {
  return freePortAmong(22_000, 768);
}

async function freePortAmong(first: number, count: number): Promise<number> {
  for (let attempt = 0; attempt < 50; attempt++) {
    const port = first + randomInt(count); // tests replace Math.random
    const reservation = await listenOn(port + PORT_COUNT);
    if (reservation === undefined) continue;
    reservation.unref();
    const probe = await listenOn(port);
    if (probe === undefined) continue;
    await new Promise((resolve) => probe.close(resolve));
    return port;
  }
  throw new Error(`Cannot find a free port between ${first} and ${first + count} on 127.0.0.1`);
}

/** Returns undefined if the port is taken. */
function listenOn(port: number): Promise<Server | undefined> {
  const server = createServer().listen(port, "127.0.0.1");
  return once(server, "listening").then(() => server, () => undefined);
}

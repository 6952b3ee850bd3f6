import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { after } from "node:test";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect, headers, type NatsConnection } from "@nats-io/transport-node";
import { natsBroker, natsSubscription } from "../../../src/brokers/nats/mod.ts";
import { waitFor } from "../../support/wait_for.ts";
import { startNats } from "../nats/server.ts";
import { faultSuite, type Scene, TIMEOUT_MS } from "./suite.ts";

/** It applies at startup too. */
const timeout = 2 * TIMEOUT_MS;
const server = await startNats();
/** A client begins a TLS handshake if the server's greeting asks for one. */
const tlsGreeter = createServer((socket) =>
  socket.on("error", () => {}).resume().write('INFO {"tls_required":true}\r\n')
);
await once(tlsGreeter.listen(0, "127.0.0.1"), "listening");
after(async () => {
  tlsGreeter.close();
  await server[Symbol.asyncDispose]();
});

/** Sends the clients to a server with other settings for the length of the fault. */
async function replaceServer({ proxy, repair }: Scene<unknown>, options: Parameters<typeof startNats>[0]) {
  const other = repair.use(await startNats(options));
  repair.defer(() => proxy.moveTo(server.url));
  return { url: other.url, move: () => (proxy.moveTo(other.url), proxy.cut("end")) };
}

faultSuite("NATS", {
  url: () => server.url,
  connections: 2,
  connect(proxy) {
    const all: NatsConnection[] = [];
    const open = async () => {
      const options = { maxReconnectAttempts: -1, reconnectTimeWait: 200, reconnectJitterTLS: 0, timeout };
      const connection = await connect({ servers: proxy.url, ...options });
      all.push(connection);
      return jetstream(connection, { timeout });
    };
    return {
      broker: natsBroker(open, { headers }),
      subscription: natsSubscription(open, { ackWait: { seconds: 1 } }),
      useTls() {
        proxy.moveTo(`nats://127.0.0.1:${(tlsGreeter.address() as AddressInfo).port}`);
        return () => proxy.moveTo(server.url);
      },
      [Symbol.asyncDispose]: async () => void await Promise.all(all.map((connection) => connection.close())),
    };
  },
}, {
  "the connection limit": {
    async begin(scene) {
      const { url, move } = await replaceServer(scene, { config: "max_connections: 1" });
      // The check that the server has started may still hold the only connection.
      const connecting = () => connect({ servers: url, timeout }).catch(() => undefined);
      const other = await waitFor(connecting, { what: "the only connection" });
      scene.repair.defer(() => other.close());
      move();
    },
    publisher: ["connectionLimit"],
    consumer: ["connectionLimit"],
  },
  "rejected credentials": {
    begin: async (scene) => (await replaceServer(scene, { users: true })).move(),
    publisher: ["credentialsRejected"],
    consumer: ["credentialsRejected"],
  },
  "JetStream being offline": {
    begin: async (scene) => (await replaceServer(scene, { jetstream: false })).move(),
    publisher: ["readOnly"],
    consumer: ["readOnly"],
  },
  "a full stream": {
    async begin({ repair }) {
      const admin = await connect({ servers: server.url });
      repair.defer(() => admin.close());
      const { streams } = await jetstreamManager(admin);
      const { state } = await streams.info("facts");
      await streams.update("facts", { discard: "new", max_msgs: state.messages });
      repair.defer(async () => void await streams.update("facts", { max_msgs: -1 }));
    },
    publisher: ["full"],
  },
});

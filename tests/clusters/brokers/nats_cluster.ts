import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type JetStreamManager, jetstreamManager, type StreamState } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { isAtLeast, natsProgram } from "../../support/broker_programs.ts";
import { SINGLE_MACHINE } from "../network.ts";
import { ServerProcess } from "../server_process.ts";
import {
  addMachines,
  addressOf,
  clusterFolder,
  type ClusterKind,
  freePorts,
  type Host,
  waitForCluster,
} from "./cluster.ts";

const STREAM = "facts";

/** Three servers with JetStream. Each is named after its port. */
export const natsCluster: ClusterKind = {
  name: "NATS cluster",
  inListedOrder(example) {
    assert.ok(example.includes("connect({ servers,"));
    return example.replace("connect({ servers,", "connect({ servers, noRandomize: true,");
  },
  async start({ network = SINGLE_MACHINE, version } = {}) {
    const program = natsProgram(version);
    await using cleanup = new AsyncDisposableStack();
    const folder = clusterFolder(cleanup);
    const [ports, routePorts, httpPorts] = [await freePorts(3), await freePorts(3), await freePorts(3)];
    const machines = await addMachines(network, 3);
    const routes = JSON.stringify(machines.map(({ address }, index) => `nats://${address}:${routePorts[index]}`));
    const monitors = machines.map(({ address }, index) => `http://${address}:${httpPorts[index]}`);
    const hosts = machines.map((machine, index): Host => {
      const port = ports[index]!;
      const path = join(folder, `${port}.conf`);
      writeFileSync(
        path,
        `server_name: "${port}"
        listen: "${machine.address}:${port}"
        http: "${machine.address}:${httpPorts[index]}"
        jetstream { store_dir: "${folder}/${port}" }
        cluster { name: test, listen: "${machine.address}:${routePorts[index]}", routes: ${routes} }\n`,
      );
      const command = { program, args: ["-c", path], logPath: `${path}.log` };
      const server = new ServerProcess(machine.place(command));
      cleanup.use(server).start();
      return { machine, port, servers: [server] };
    });

    const untilServersAreHealthy = async () => {
      for (const monitor of monitors) {
        await waitForCluster("a server to be healthy", async () => {
          const response = await fetch(`${monitor}/healthz`);
          return (await response.json()).status === "ok";
        });
      }
    };
    const ask = <T>(what: string, question: (manager: JetStreamManager) => Promise<T>) =>
      waitForCluster(what, async () => {
        const connection = await connect({ servers: addressOf(hosts[0]!) });
        return await jetstreamManager(connection).then(question).finally(() => connection.close());
      });
    const leaderName = () =>
      ask("the stream's replicas to be current", async ({ streams }) => {
        const { leader, replicas = [] } = (await streams.info(STREAM)).cluster!;
        return replicas.filter(({ current }) => current).length === 2 ? leader : undefined;
      });
    const divergence = async () => {
      const counts = await waitForCluster("every replica to have the last message", async () => {
        const states = await Promise.all(monitors.map(localStreamState));
        return new Set(states.map(({ last_ts }) => last_ts)).size === 1
          ? states.map(({ messages }) => messages)
          : undefined;
      });
      return Math.max(...counts) - Math.min(...counts);
    };
    await untilServersAreHealthy();
    // The leader can place a stream only on servers whose statistics it has received.
    await ask("the cluster to place a stream", async ({ streams }) => {
      await streams.add({ name: "probe", num_replicas: 3 });
      return await streams.delete("probe");
    });
    const owned = cleanup.move();
    return {
      hosts,
      async untilHealthy() {
        await untilServersAreHealthy();
        await leaderName();
      },
      leaderOf: async () => hosts[ports.indexOf(Number(await leaderName()))]!,
      read: (topic) =>
        ask("the stream's messages", async ({ streams }) => {
          const { first_seq, last_seq } = (await streams.info(STREAM)).state;
          const bodies: string[] = [];
          for (let seq = first_seq; seq <= last_seq; seq++) {
            const message = await streams.getMessage(STREAM, { seq });
            if (message?.subject === `${STREAM}.${topic}`) bodies.push(message.string());
          }
          return bodies;
        }),
      divergence: isAtLeast(program, "2.11") ? undefined : divergence,
      [Symbol.asyncDispose]: () => owned.disposeAsync(),
    };
  },
};

/** One server's own copy of the stream. A client is only told about the leader's. */
async function localStreamState(monitor: string): Promise<StreamState> {
  const response = await fetch(`${monitor}/jsz?accounts=true&streams=true`);
  const [account] = (await response.json()).account_details;
  return account.stream_detail.find(({ name }: { name: string }) => name === STREAM).state;
}

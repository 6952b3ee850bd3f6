import { Buffer } from "node:buffer";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { type TcpProxy, tcpProxy } from "../../support/tcp_proxy.ts";
import { ServerProcess } from "../server_process.ts";
import { freePorts, waitForCluster } from "./cluster.ts";

/** Where one Erlang node listens for its peers, and the name server (epmd) at which it looks them up. */
export interface ErlangNode {
  readonly name: string;
  readonly distributionPort: number;
  readonly epmdPort: number;
}

export interface ErlangNetwork {
  readonly nodes: readonly ErlangNode[];
  /** Drops all traffic between a node and the others, until the result is called. */
  isolate(node: ErlangNode): () => void;
}

/**
 * Puts a proxy on every link between three Erlang nodes. Each node has its own name server, in which the names of its
 * peers are registered with the ports of its proxies.
 */
export async function startErlangNetwork(
  bin: string,
  folder: string,
  cleanup: AsyncDisposableStack,
): Promise<ErlangNetwork> {
  const [distributionPorts, epmdPorts] = [await freePorts(3), await freePorts(3)];
  const nodes = distributionPorts.map((distributionPort, index): ErlangNode => (
    { name: `node${index}`, distributionPort, epmdPort: epmdPorts[index]! }
  ));
  const links: { readonly ends: readonly ErlangNode[]; readonly proxy: TcpProxy }[] = [];
  for (const from of nodes) {
    const args = ["-address", "127.0.0.1", "-port", `${from.epmdPort}`];
    cleanup.use(new ServerProcess({ program: join(bin, "epmd"), args, logPath: join(folder, "epmd.log") })).start();
    for (const to of nodes.filter((node) => node !== from)) {
      const proxy = cleanup.use(await tcpProxy(`tcp://127.0.0.1:${to.distributionPort}`));
      const port = Number(new URL(proxy.url).port);
      const registration = await waitForCluster("a name server", () => register(from.epmdPort, to.name, port));
      cleanup.defer(() => void registration.destroy());
      links.push({ ends: [from, to], proxy });
    }
  }
  return {
    nodes,
    isolate(node) {
      const proxies = links.filter(({ ends }) => ends.includes(node)).map(({ proxy }) => proxy);
      for (const proxy of proxies) proxy.stall();
      return () => {
        for (const proxy of proxies) {
          proxy.heal();
          proxy.closeSilenced();
          proxy.closeAbandoned();
        }
      };
    },
  };
}

/** Sends ALIVE2_REQ of the EPMD protocol. The name stays registered while the returned socket is open. */
async function register(epmdPort: number, name: string, port: number): Promise<Socket> {
  const [ALIVE2_REQ, NORMAL_NODE, TCP_IPV4, PROTOCOL_VERSION] = [120, 77, 0, 6];
  const twoBytes = (value: number) => [value >> 8, value & 0xff];
  const request = [
    ALIVE2_REQ,
    ...twoBytes(port),
    NORMAL_NODE,
    TCP_IPV4,
    ...twoBytes(PROTOCOL_VERSION), // the highest
    ...twoBytes(PROTOCOL_VERSION), // the lowest
    ...twoBytes(name.length),
    ...Buffer.from(name),
    ...twoBytes(0), // the length of the field "Extra"
  ];
  const socket = connect(epmdPort, "127.0.0.1").on("error", () => {});
  socket.write(Buffer.from([...twoBytes(request.length), ...request]));
  await once(socket, "data");
  return socket;
}

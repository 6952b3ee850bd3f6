/** Where a cluster's servers run: all on this machine, or on machines that a test can cut off from each other. */
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import process from "node:process";
import { installPackage } from "../support/debian.ts";
import type { ServerCommand } from "./server_process.ts";

export interface Machine {
  /** Its servers must listen on this loopback address. */
  readonly address: string;
  /** Changes a command so that it runs on this machine. */
  place<Command extends Omit<ServerCommand, "logPath">>(command: Command): Command;
}

export interface Network {
  addMachine(): Promise<Machine>;
}

/** The machine of the test's own process. */
export const THIS_MACHINE: Machine = { address: "127.0.0.1", place: (command) => command };

/** Needs no privileges. Its machines differ only in their servers' ports. */
export const SINGLE_MACHINE: Network = { addMachine: () => Promise.resolve(THIS_MACHINE) };

/** The option `skip` for a test that needs a `PartitionableNetwork`. */
export const WITHOUT_NAMESPACES: string | false = process.platform === "linux" && process.getuid?.() === 0
  ? false
  : "partitions need network namespaces; run this test as root on Linux";

const TOOLS = [
  { name: "iproute2", aptPackage: "iproute2", program: "/usr/sbin/ip" },
  { name: "nftables", aptPackage: "nftables", program: "/usr/sbin/nft" },
];
const PATH = "/usr/sbin:/usr/bin:/sbin:/bin";
const MAX_NETWORKS = 250;

/**
 * Machines in network namespaces, on a bridge that joins them to the test's process and to nothing else. Their
 * addresses are in 127.27.0.0/16, so that no packet can reach a real network. The kernel removes everything once the
 * test's process and its servers have ended, however they end.
 */
export class PartitionableNetwork implements Network, Disposable {
  /** The test's process and its children, as the other machines see them. */
  readonly clients: Machine;
  readonly #cleanup: DisposableStack;
  readonly #hub: number;
  readonly #subnet: string;
  /** The process that holds each machine's namespace. */
  readonly #holders = new Map<Machine, number>();
  #machineCount = 0;

  private constructor(cleanup: DisposableStack, hub: number, subnet: string) {
    this.#cleanup = cleanup;
    this.#hub = hub;
    this.#subnet = subnet;
    this.clients = { ...THIS_MACHINE, address: `${subnet}.254` };
  }

  static async create(): Promise<PartitionableNetwork> {
    for (const tool of TOOLS) installPackage(tool);
    using cleanup = new DisposableStack();
    const hub = await holdNamespace(cleanup);
    const number = claimLink(hub);
    const subnet = `127.27.${number}`;
    shell(hub, "ip link add hub up type bridge; ip link set clients master hub up");
    shell(process.pid, attach(`owed${number}`, subnet, 254));
    return new PartitionableNetwork(cleanup.move(), hub, subnet);
  }

  async addMachine(): Promise<Machine> {
    const number = ++this.#machineCount;
    const holder = await holdNamespace(this.#cleanup);
    shell(this.#hub, `ip link add machine${number} master hub up type veth peer name eth0 netns ${holder}`);
    shell(holder, `ip link set lo up; ${attach("eth0", this.#subnet, number)}`);
    shell(holder, "nft 'table ip faults { chain input { type filter hook input priority 0; }; }'");
    shell(holder, "nft 'table ip faults { chain output { type filter hook output priority 0; }; }'");
    const machine: Machine = {
      address: `${this.#subnet}.${number}`,
      place(command) {
        const { program, args, uid, gid } = command;
        // Only root may enter the namespace, so the user changes afterwards.
        const user = uid === undefined ? [] : [`--setuid=${uid}`, `--setgid=${gid ?? uid}`];
        const entering = [`--net=/proc/${holder}/ns/net`, ...user, "--", program, ...args];
        return { ...command, program: "/usr/bin/nsenter", args: entering, uid: undefined, gid: undefined };
      },
    };
    this.#holders.set(machine, holder);
    return machine;
  }

  /** Silently drops every packet between the two groups. */
  cut(one: readonly Machine[], other: readonly Machine[]): void {
    this.#drop(one, other, "");
    this.#drop(other, one, "");
  }

  /**
   * Silently drops the connections that the first group opens to the second, as a wrong firewall rule does. Those in
   * the other direction still work. Dropping all packets in one direction would stop TCP in both.
   */
  cutOneWay(from: readonly Machine[], to: readonly Machine[]): void {
    for (const target of to) {
      const listeners = shell(this.#holders.get(target)!, "ss --no-header --tcp --listening --numeric");
      const ports = new Set(listeners.matchAll(/:(\d+) /g).map(([, port]) => port));
      this.#drop(from, [target], `tcp dport { ${[...ports]} }`);
    }
  }

  /** Ends every cut. */
  heal(): void {
    for (const holder of this.#holders.values()) shell(holder, "nft flush table ip faults");
  }

  [Symbol.dispose](): void {
    this.#cleanup.dispose();
  }

  /** The rules go into the receiver's namespace, or into the sender's for `clients`, whose own are never changed. */
  #drop(from: readonly Machine[], to: readonly Machine[], condition: string): void {
    for (const sender of from) {
      for (const receiver of to) {
        const [owner, chain] = receiver === this.clients ? [sender, "output"] : [receiver, "input"];
        const rule = `ip saddr ${sender.address} ip daddr ${receiver.address} ${condition} drop`;
        shell(this.#holders.get(owner)!, `nft 'add rule ip faults ${chain} ${rule}'`);
      }
    }
  }
}

/** Starts a process in a new namespace, and returns its id. It ends when its input closes. */
async function holdNamespace(cleanup: DisposableStack): Promise<number> {
  const holder = spawn("/usr/bin/unshare", ["--net", "/bin/sh", "-c", "echo; read -r _"], {
    stdio: ["pipe", "pipe", "inherit"],
  });
  cleanup.defer(() => void holder.stdin.end());
  await Promise.race([once(holder.stdout, "data"), once(holder, "exit")]);
  if (holder.exitCode !== null) throw new Error("Cannot create a network namespace; this needs CAP_SYS_ADMIN");
  return holder.pid!;
}

/** Links this machine to the hub, and returns the link's number. A name can be taken once, so tests never share one. */
function claimLink(hub: number): number {
  let refusal = "";
  for (let number = 1; number <= MAX_NETWORKS; number++) {
    const args = ["link", "add", `owed${number}`, "type", "veth", "peer", "name", "clients", "netns", `${hub}`];
    const { status, stderr } = spawnSync("/usr/sbin/ip", args, { encoding: "utf8" });
    if (status === 0) return number;
    refusal = stderr;
  }
  throw new Error(`Cannot add a network link: ${refusal}`);
}

/** The commands that give a link its address. The kernel would otherwise keep all of 127.0.0.0/8 on the machine. */
function attach(link: string, subnet: string, number: number): string {
  return `echo 1 > /proc/sys/net/ipv4/conf/${link}/route_localnet
    ip address add ${subnet}.${number}/32 dev ${link} scope global
    ip link set ${link} up
    ip route add ${subnet}.0/24 dev ${link} src ${subnet}.${number} table local`;
}

/** Runs a script in the namespace of a process, and returns its output. */
function shell(pid: number, script: string): string {
  const args = [`--net=/proc/${pid}/ns/net`, "/bin/sh", "-ec", script];
  return execFileSync("/usr/bin/nsenter", args, { encoding: "utf8", env: { PATH } });
}

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePort } from "../../support/free_port.ts";
import { waitFor } from "../../support/wait_for.ts";
import type { Machine, Network } from "../network.ts";
import type { ServerProcess } from "../server_process.ts";

/** One machine of a cluster. Its servers fail together. */
export interface Host {
  readonly machine: Machine;
  /** The port that clients are given. */
  readonly port: number;
  readonly servers: readonly ServerProcess[];
}

/** A running cluster, as the scenarios see it. Disposal kills it. */
export interface Cluster extends AsyncDisposable {
  readonly hosts: readonly Host[];
  /** Creates a topic unless it exists. Set only if running a consumer once may not create it. */
  createTopic?(topic: string): Promise<void>;
  /** Waits until every host has joined, and every copy of the topic has caught up. */
  untilHealthy(topic: string): Promise<void>;
  /** The host that takes the topic's writes. */
  leaderOf(topic: string): Promise<Host>;
  /** The hosts among which a majority is needed. By default, all of them. */
  voters?(): Promise<Host[]>;
  /** The bodies of the topic's messages in the broker's order, read with the broker's own client. */
  read(topic: string): Promise<string[]>;
  /**
   * How many messages one replica lacks that another has. Set only for a version whose replicas can differ after a lost
   * majority, as the guide warns. Call it when nothing is being published.
   */
  readonly divergence?: (() => Promise<number>) | undefined;
}

/** A kind of cluster, and the example for it in the guide to brokers. */
export interface ClusterKind {
  /** The heading above the example. */
  readonly name: string;
  /** By default, every host is on this machine, and runs the version that the test run has chosen. */
  start(options?: { readonly network?: Network; readonly version?: string | undefined }): Promise<Cluster>;
  /** The example's code, if it cannot run as the guide has it. */
  example?(): string;
  /** Changes the example so that its client connects to the first listed host, if it would choose one at random. */
  inListedOrder?(example: string): string;
  /** Whether the client can find a new leader within one send, so that owed may have no failure to report. */
  readonly resendsByItself?: boolean;
  /** What the client logs about a lost host, if the manual says that owed's consumer may not see that outage. */
  readonly clientOutageLog?: RegExp;
}

/** A folder for a cluster's files, removed after the servers that are added to the stack later. */
export function clusterFolder(cleanup: AsyncDisposableStack): string {
  const folder = mkdtempSync(join(tmpdir(), "owed-cluster-"));
  cleanup.defer(() => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));
  return folder;
}

export function addMachines(network: Network, count: number): Promise<Machine[]> {
  return Promise.all(Array.from({ length: count }, () => network.addMachine()));
}

export function addressOf({ machine, port }: Host): string {
  return `${machine.address}:${port}`;
}

export function freePorts(count: number): Promise<number[]> {
  return Promise.all(Array.from({ length: count }, () => freePort()));
}

/** Like `waitFor`, for a question that a cluster may fail to answer while it forms. */
export async function waitForCluster<T>(what: string, ask: () => Promise<T>): Promise<NonNullable<T>> {
  let cause: unknown;
  const answer = () => ask().catch((error) => void (cause = error));
  try {
    return await waitFor(answer, { what, everyMs: 250, extraMs: 60_000 });
  } catch (error) {
    throw new Error(`${(error as Error).message}; the last error was ${cause}`);
  }
}

import { chmodSync, globSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { waitFor } from "../../support/wait_for.ts";
import { type Machine, PartitionableNetwork } from "../network.ts";
import type { Database, Route, Row } from "./cluster.ts";
import { etcdServer, PATRONI_PORT, patroniServer, POSTGRES_PORT } from "./patroni_servers.ts";
import { createShopDatabase, manualRoutes, query } from "./postgres_access.ts";

const REQUEST_TIMEOUT_MS = 10_000;
const LOG_TAIL_LINES = 60;

export interface PatroniClusterOptions {
  /** Puts the synchronous standby first in the clients' URL, in place of the primary. */
  readonly listsStandbyFirst?: boolean;
  /** Sets `synchronous_mode_strict`. */
  readonly isStrict?: boolean;
}

/** An entry of Patroni's `GET /cluster`, which reports what the store holds. */
interface Member {
  readonly host: string;
  readonly role: "leader" | "sync_standby" | "replica";
}

/** Three Postgres servers under Patroni in `synchronous_mode`, and etcd, each on a machine of its own. */
export class PatroniCluster implements Database {
  readonly allDeliveries = "every_delivery";
  readonly network: PartitionableNetwork;
  readonly store: Machine;
  readonly #resources = new AsyncDisposableStack();
  readonly #folder = mkdtempSync(join(tmpdir(), "owed-patroni-"));
  #hosts: readonly Machine[];
  #primary: Machine;

  private constructor(network: PartitionableNetwork, store: Machine, hosts: readonly Machine[]) {
    this.network = this.#resources.use(network);
    this.store = store;
    this.#hosts = hosts;
    this.#primary = hosts[0]!;
    // Postgres outlives Patroni by a moment, and may still write.
    this.#resources.defer(() => rmSync(this.#folder, { recursive: true, maxRetries: 10 }));
    chmodSync(this.#folder, 0o711);
  }

  static async start(options: PatroniClusterOptions = {}): Promise<PatroniCluster> {
    await using onFailure = new AsyncDisposableStack();
    const network = onFailure.use(await PartitionableNetwork.create());
    const store = await network.addMachine();
    const hosts = [await network.addMachine(), await network.addMachine(), await network.addMachine()];
    const cluster = onFailure.use(new PatroniCluster(network, store, hosts));
    await cluster.#bootstrap(options);
    onFailure.move();
    return cluster;
  }

  /** The Postgres servers, in the order of the clients' URL. */
  get hosts(): readonly Machine[] {
    return this.#hosts;
  }

  get routes(): readonly Route[] {
    return manualRoutes(this.#hosts.map(addressOf));
  }

  get primary(): Machine {
    return this.#primary;
  }

  get standbys(): readonly Machine[] {
    return this.#hosts.filter((host) => host !== this.#primary);
  }

  query(sql: string): Promise<Row[]> {
    return query(addressOf(this.#primary), "shop", sql);
  }

  table(route: Route, name: string): string {
    return `${route.name}.${name}`;
  }

  /** Waits until Patroni has promoted one of the standbys. */
  async untilFailover(): Promise<void> {
    const { standbys } = this;
    this.#primary = await this.#waitFor("Patroni to promote a standby", async () => {
      for (const standby of standbys) if (await isPrimary(standby)) return standby;
    });
  }

  /** Waits until both standbys stream and the store names one as synchronous, which Patroni needs for a failover. */
  untilHealthy(): Promise<Machine> {
    return this.#waitFor("both standbys to stream", async () => {
      const text =
        "select 1 from pg_stat_replication where state = 'streaming' and application_name <> 'pg_basebackup'";
      if ((await query(addressOf(this.#primary), "postgres", text)).length < this.standbys.length) return;
      const { members }: { members: Member[] } = await (await askPatroni(this.#primary, "cluster")).json();
      const synchronous = members.find(({ role }) => role === "sync_standby");
      return this.standbys.find(({ address }) => address === synchronous?.host);
    });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#resources.disposeAsync();
  }

  async #bootstrap({ listsStandbyFirst = false, isStrict = false }: PatroniClusterOptions): Promise<void> {
    const options = { folder: this.#folder, store: this.store, isStrict };
    this.#resources.use(etcdServer(this.store, this.#folder)).start();
    this.#resources.use(patroniServer(this.#primary, options)).start();
    await this.#waitFor("the first primary", () => isPrimary(this.#primary));
    for (const standby of this.standbys) this.#resources.use(patroniServer(standby, options)).start();
    const synchronous = await this.untilHealthy();
    await createShopDatabase(addressOf(this.#primary));
    if (listsStandbyFirst) this.#hosts = [synchronous, ...this.#hosts.filter((host) => host !== synchronous)];
  }

  /** Takes an error for "not yet". If it gives up, it prints the end of each server's log. */
  async #waitFor<T>(what: string, question: () => Promise<T>): Promise<NonNullable<T>> {
    try {
      return await waitFor(() => question().catch(() => undefined), { what, everyMs: 500 }) as NonNullable<T>;
    } catch (error) {
      for (const path of globSync(join(this.#folder, "*.log"))) {
        console.error([`--- ${path}`, ...readFileSync(path, "utf8").split("\n").slice(-LOG_TAIL_LINES)].join("\n"));
      }
      throw error;
    }
  }
}

function addressOf({ address }: Machine): string {
  return `${address}:${POSTGRES_PORT}`;
}

function askPatroni({ address }: Machine, path: string): Promise<Response> {
  return fetch(`http://${address}:${PATRONI_PORT}/${path}`, { signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS) });
}

/** Whether the server accepts writes and holds the leader's lock. */
async function isPrimary(machine: Machine): Promise<boolean> {
  const response = await askPatroni(machine, "primary");
  await response.body?.cancel();
  return response.ok;
}

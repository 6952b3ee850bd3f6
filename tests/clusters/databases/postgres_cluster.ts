import { readFileSync } from "node:fs";
import { postgresUrls } from "../../support/databases.ts";
import { type PostgresServer, startPostgres, startStandby } from "../../support/postgres_server.ts";
import { type TcpProxy, tcpProxy } from "../../support/tcp_proxy.ts";
import { waitFor } from "../../support/wait_for.ts";
import type { DatabaseCluster, DatabaseNode, Route, Row } from "./cluster.ts";
import { createShopDatabase, manualRoutes, query, WITHOUT_STANDBY } from "./postgres_access.ts";
import { freezeServer, signal } from "./signals.ts";

class PostgresNode implements DatabaseNode {
  readonly server: PostgresServer;
  readonly #pidFile: string;

  constructor(server: PostgresServer, dataFolder: string) {
    this.server = server;
    this.#pidFile = `${dataFolder}/postmaster.pid`;
  }

  static async of(server: PostgresServer): Promise<PostgresNode> {
    const [row] = await query(addressOf(server), "postgres", "show data_directory");
    return new PostgresNode(server, String(row!.data_directory));
  }

  get #pid(): number {
    return parseInt(readFileSync(this.#pidFile, "utf8"));
  }

  async kill(): Promise<void> {
    {
      const pid = this.#pid;
      using frozen = freezeServer(pid);
      signal(frozen.childPids, "SIGKILL");
      // Unlike SIGKILL, this lets the parent free the shared memory. No session is left to hear from it.
      signal([pid], "SIGQUIT");
    }
    await this.server.stop("immediate");
  }

  freeze(): Disposable {
    return freezeServer(this.#pid);
  }

  async restart(): Promise<void> {
    await this.server.stop();
    await this.server.start();
  }

  query(text: string): Promise<Row[]> {
    return query(addressOf(this.server), "shop", text);
  }

  /** Sets whether commits wait for a standby. */
  async setSynchronous(isSynchronous: boolean): Promise<void> {
    const names = isSynchronous ? "*" : "";
    await this.query(`alter system set synchronous_standby_names = '${names}'`);
    await this.query("select pg_reload_conf()");
    const isApplied = async (): Promise<boolean> =>
      (await this.query("show synchronous_standby_names"))[0]!.synchronous_standby_names === names;
    await waitFor(isApplied, { what: "the new setting", everyMs: 50 });
  }
}

function addressOf({ port }: PostgresServer): string {
  return `127.0.0.1:${port}`;
}

/** A primary and a synchronous standby, which replicates through a proxy. It takes the steps of a failover manager. */
export class PostgresCluster implements DatabaseCluster {
  readonly routes: readonly Route[];
  readonly withoutFollowers = WITHOUT_STANDBY;
  readonly findingWithoutFollowers = "D009";
  readonly allDeliveries = "every_delivery";
  readonly #resources: AsyncDisposableStack;
  readonly #link: TcpProxy;
  #primary: PostgresNode;
  #standby: PostgresNode;

  private constructor(primary: PostgresNode, standby: PostgresNode, link: TcpProxy, resources: AsyncDisposableStack) {
    this.#primary = primary;
    this.#standby = standby;
    this.#link = link;
    this.#resources = resources;
    this.routes = manualRoutes([primary.server, standby.server].map(addressOf));
  }

  static async start(): Promise<PostgresCluster> {
    await using stack = new AsyncDisposableStack();
    const first = stack.use(await startPostgres(postgresUrls().at(-1)!.version, "replicated"));
    await createShopDatabase(addressOf(first));
    const link = stack.use(await tcpProxy(first.url));
    const second = stack.use(await startStandby({ ...first, url: link.url }));
    const [primary, standby] = [await PostgresNode.of(first), await PostgresNode.of(second)];
    await primary.setSynchronous(true);
    await waitForStandby(primary);
    return new PostgresCluster(primary, standby, link, stack.move());
  }

  get primary(): PostgresNode {
    return this.#primary;
  }

  get followers(): readonly [PostgresNode] {
    return [this.#standby];
  }

  query(sql: string): Promise<Row[]> {
    return this.#primary.query(sql);
  }

  table(route: Route, name: string): string {
    return `${route.name}.${name}`;
  }

  /** A clean shutdown sends all WAL to the standby first. */
  async switchOver(): Promise<void> {
    const [demoted, promoted] = [this.#primary, this.#standby];
    await demoted.server.stop();
    await promoted.setSynchronous(true);
    await promoted.server.promote();
    this.#link.moveTo(promoted.server.url);
    await demoted.server.follow({ ...promoted.server, url: this.#link.url });
    [this.#primary, this.#standby] = [promoted, demoted];
    await this.recover();
  }

  /** The new primary has no standby, and does not wait for one. */
  async failOver(): Promise<void> {
    await this.#standby.server.promote();
    [this.#primary, this.#standby] = [this.#standby, this.#primary];
  }

  dropFollower(): Promise<void> {
    return this.#primary.setSynchronous(false);
  }

  recover(): Promise<void> {
    return waitForStandby(this.#primary);
  }

  /** Drops all traffic between the servers. Both still answer the application. */
  partition(): void {
    this.#link.stall();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#resources.disposeAsync();
  }
}

async function waitForStandby(primary: PostgresNode): Promise<void> {
  const text = "select 1 from pg_stat_replication where state = 'streaming' and sync_state = 'sync'";
  await waitFor(async () => (await primary.query(text)).length > 0, { what: "the synchronous standby", everyMs: 100 });
}

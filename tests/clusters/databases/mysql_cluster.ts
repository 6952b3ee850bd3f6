import { readFileSync } from "node:fs";
import { createConnection } from "mysql2/promise";
import { rowsOf } from "../../support/mysql.ts";
import { type MysqlServer, startMysql } from "../../support/mysql_server.ts";
import { type TcpProxy, tcpProxy } from "../../support/tcp_proxy.ts";
import { takeTime, waitFor } from "../../support/wait_for.ts";
import type { DatabaseCluster, DatabaseNode, Route, Row } from "./cluster.ts";
import { freezeServer } from "./signals.ts";

const GROUP_OPTIONS = [
  "--report-host=127.0.0.1",
  "--gtid-mode=ON",
  "--enforce-gtid-consistency=ON",
  "--plugin-load-add=group_replication.so",
  "--group-replication-group-name=aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa",
  "--group-replication-start-on-boot=OFF",
  // The group's traffic then uses the server's own port, on loopback only.
  "--group-replication-communication-stack=MYSQL",
  "--group-replication-ssl-mode=REQUIRED",
  "--group-replication-recovery-use-ssl=ON",
  // A second try would wait five minutes, so `recover` rejoins members instead.
  "--group-replication-autorejoin-tries=0",
];

const MEMBERS = "performance_schema.replication_group_members";
const IS_PRIMARY = `select 1 from ${MEMBERS}
  where member_id = @@server_uuid and member_role = 'PRIMARY' and member_state = 'ONLINE' and not @@super_read_only`;
const HEALTH_CHECK_INTERVAL_MS = 500;

class MysqlNode implements DatabaseNode {
  readonly server: MysqlServer;
  #pidFile = "";
  #seeds = "";

  constructor(server: MysqlServer) {
    this.server = server;
  }

  get address(): string {
    return `127.0.0.1:${this.server.port}`;
  }

  /** Prepares the server to form or join a group of these nodes. */
  async configure(nodes: readonly MysqlNode[]): Promise<void> {
    this.#pidFile = String((await this.query("select @@pid_file as path"))[0]!.path);
    await this.query(`set sql_log_bin = 0;
      create user replication identified by 'secret';
      grant replication slave, connection_admin, backup_admin, group_replication_stream on *.* to replication;
      change replication source to source_user = 'replication', source_password = 'secret'
        for channel 'group_replication_recovery'`);
    this.#seeds = nodes.map(({ address }) => address).join();
    await this.#setAddresses();
  }

  kill(): Promise<void> {
    return this.server.kill();
  }

  freeze(): Disposable {
    return freezeServer(parseInt(readFileSync(this.#pidFile, "utf8")));
  }

  async restart(): Promise<void> {
    await this.server.stop();
    await this.server.start();
    await this.#setAddresses();
  }

  async query(text: string): Promise<Row[]> {
    const connection = await createConnection({ uri: this.server.url, multipleStatements: true });
    // The statement's promise reports the error too.
    connection.on("error", () => {});
    try {
      return rowsOf(await connection.query(text));
    } finally {
      connection.destroy();
    }
  }

  /** Joins the group unless it is a member, and returns whether it sees three members online. */
  async rejoin(): Promise<boolean> {
    const members = await this.query(
      `select member_state as state, member_id = @@server_uuid as isSelf from ${MEMBERS}`,
    );
    const isMember = members.some(({ state, isSelf }) => isSelf && (state === "ONLINE" || state === "RECOVERING"));
    // The group refuses a member until it has expelled its earlier incarnation.
    if (!isMember) await this.query("stop group_replication; start group_replication").catch(() => {});
    return members.filter(({ state }) => state === "ONLINE").length === 3;
  }

  /** The ports are not known before the servers start, and `--no-defaults` ignores persisted settings. */
  async #setAddresses(): Promise<void> {
    await this.query(`set global group_replication_local_address = '${this.address}',
      global group_replication_group_seeds = '${this.#seeds}'`);
  }
}

/** Three servers in Group Replication, behind two proxies that follow the primary. */
export class MysqlCluster implements DatabaseCluster {
  readonly routes: readonly Route[];
  readonly withoutFollowers = /cannot reach the majority of its replication group/;
  readonly findingWithoutFollowers = "D011";
  readonly allDeliveries = "deliveries";
  readonly #nodes: readonly MysqlNode[];
  /** Closes its sessions on the old primary, as MySQL Router does. */
  readonly #closing: TcpProxy;
  /** Leaves them open, as HAProxy does by default. */
  readonly #keeping: TcpProxy;
  readonly #resources: AsyncDisposableStack;
  #primary: MysqlNode;

  private constructor(nodes: MysqlNode[], closing: TcpProxy, keeping: TcpProxy, resources: AsyncDisposableStack) {
    this.#nodes = nodes;
    this.#primary = nodes[0]!;
    this.#closing = closing;
    this.#keeping = keeping;
    this.#resources = resources;
    this.routes = [
      { name: "closing_proxy", driver: "mysql2", url: closing.url },
      { name: "keeping_proxy", driver: "mysql2", url: keeping.url },
    ];
    for (const node of nodes) void this.#watch(node);
  }

  static async start(): Promise<MysqlCluster> {
    await using stack = new AsyncDisposableStack();
    const nodes: MysqlNode[] = [];
    for (const id of [1, 2, 3]) {
      nodes.push(new MysqlNode(stack.use(await startMysql({ options: [`--server-id=${id}`, ...GROUP_OPTIONS] }))));
    }
    await Promise.all(nodes.map((node) => node.configure(nodes)));
    const first = nodes[0]!;
    await first.query(`set global group_replication_bootstrap_group = on; start group_replication;
      set global group_replication_bootstrap_group = off`);
    await waitForMembers(nodes);
    const [closing, keeping] = [
      stack.use(await tcpProxy(first.server.url)),
      stack.use(await tcpProxy(first.server.url)),
    ];
    return new MysqlCluster(nodes, closing, keeping, stack.move());
  }

  get primary(): MysqlNode {
    return this.#primary;
  }

  get followers(): readonly MysqlNode[] {
    return this.#nodes.filter((node) => node !== this.#primary);
  }

  query(sql: string): Promise<Row[]> {
    return this.#primary.query(sql);
  }

  table(route: Route, name: string): string {
    return `${route.name}_${name}`;
  }

  async switchOver(): Promise<void> {
    const successor = this.followers[0]!;
    const [row] = await successor.query("select @@server_uuid as id");
    await this.query(`select group_replication_set_as_primary('${row!.id}')`);
    await waitFor(() => this.#primary === successor, { what: "the proxies to follow the switchover" });
  }

  /** The group elects the new primary itself. */
  async failOver(old: DatabaseNode): Promise<void> {
    await waitFor(() => this.#primary !== old, { what: "the election of a primary" });
  }

  /** Two of three are a majority already. */
  dropFollower(): Promise<void> {
    return Promise.resolve();
  }

  async recover(): Promise<void> {
    await waitForMembers(this.#nodes);
    await waitFor(async () => (await this.query(IS_PRIMARY)).length > 0, { what: "the primary", everyMs: 100 });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#resources.disposeAsync();
  }

  /** The proxies' health check. Each node has its own loop, because a frozen one does not answer. */
  async #watch(node: MysqlNode): Promise<void> {
    while (!this.#resources.disposed) {
      const isPrimary = await node.query(IS_PRIMARY).then((rows) => rows.length > 0, () => false);
      if (isPrimary && node !== this.#primary) {
        this.#primary = node;
        for (const proxy of [this.#closing, this.#keeping]) proxy.moveTo(node.server.url);
        this.#closing.cut("end");
      }
      await takeTime(HEALTH_CHECK_INTERVAL_MS);
    }
  }
}

async function waitForMembers(nodes: readonly MysqlNode[]): Promise<void> {
  const isWhole = async (): Promise<boolean> => {
    const answers: boolean[] = [];
    // The group admits one member at a time.
    for (const node of nodes) answers.push(await node.rejoin());
    return answers.every(Boolean);
  };
  await waitFor(isWhole, { what: "three members online", everyMs: 250 });
}

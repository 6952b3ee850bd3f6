/** Replicates between private servers, with the statements of docs/operations/maintenance.md. */
import { queryOnce } from "./mysql.ts";
import { type MysqlServer, startMysql } from "./mysql_server.ts";

/** A primary and its replica. Disposal stops both. */
export interface MysqlPair extends AsyncDisposable {
  readonly primary: MysqlServer;
  readonly replica: MysqlServer;
}

/** Starts an empty primary, and a read-only replica that follows it by GTID. */
export async function startMysqlPair(): Promise<MysqlPair> {
  await using stack = new AsyncDisposableStack();
  const start = async (id: number) =>
    stack.use(await startMysql({ options: [`--server-id=${id}`, "--gtid-mode=ON", "--enforce-gtid-consistency=ON"] }));
  const [primary, replica] = await Promise.all([start(1), start(2)]);
  await queryOnce(replica.url, "set persist super_read_only = on");
  await follow(replica, primary);
  const owned = stack.move();
  return { primary, replica, [Symbol.asyncDispose]: () => owned.disposeAsync() };
}

/** Swaps the roles of the servers without losing a commit. Sessions on the demoted server stay open. */
export async function switchOver({ primary, replica }: MysqlPair): Promise<void> {
  await queryOnce(primary.url, "set persist super_read_only = on");
  await catchUp(replica, primary);
  await queryOnce(replica.url, "stop replica");
  await queryOnce(replica.url, "reset replica all");
  await queryOnce(replica.url, "set persist super_read_only = off, read_only = off");
  await follow(primary, replica);
}

/** Waits until a server has every transaction that another has now. */
export async function catchUp(server: MysqlServer, source: MysqlServer): Promise<void> {
  const [{ gtids } = {}] = await queryOnce(source.url, "select @@gtid_executed as gtids");
  const [{ late } = {}] = await queryOnce(server.url, `select wait_for_executed_gtid_set('${gtids}', 60) as late`);
  if (late !== 0) throw new Error(`The server on port ${server.port} lacks some of the transactions ${gtids}`);
}

async function follow(replica: MysqlServer, { port }: MysqlServer): Promise<void> {
  await queryOnce(
    replica.url,
    `change replication source to source_host = '127.0.0.1', source_port = ${port}, source_user = 'root',
      source_auto_position = 1`,
  );
  await queryOnce(replica.url, "start replica");
}

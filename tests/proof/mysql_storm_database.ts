import { openStorage } from "../../src/cli/open_storage.ts";
import { queryOnce } from "../support/mysql.ts";
import { startMysql } from "../support/mysql_server.ts";
import { tcpProxy } from "../support/tcp_proxy.ts";
import { takeTime } from "../support/wait_for.ts";
import { createAccounts } from "./contention.ts";
import { directSqlIn, Ledger } from "./ledger.ts";
import { type StormDatabase, TROUBLE_MS } from "./storm_database.ts";
import { backendOf } from "../../src/storage/contract/backend.ts";

/** A private server with durable commits, in an unusual time zone. The processes may only read and write rows. */
export async function openMysqlStormDatabase(): Promise<StormDatabase> {
  await using stack = new AsyncDisposableStack();
  const server = stack.use(await startMysql({ isDurable: true, options: ["--default-time-zone=+05:45"] }));
  const query = (sql: string) => queryOnce(server.url, sql);
  const { storage } = await openStorage(server.url);
  stack.defer(() => storage.close());
  await storage.migrate();
  // The storage's transactions refuse DDL.
  await new Ledger({ ...directSqlIn(backendOf(storage)), query }).create();
  await createAccounts({ query });
  await query("create user relay");
  await query("grant select, insert, update, delete on test.* to relay");
  const proxy = stack.use(await tcpProxy(server.url));
  const through = new URL(proxy.url);
  through.username = "relay";
  const owned = stack.move();
  return {
    storage: backendOf(storage),
    url: through.href,
    troubles: {
      "the server ends every session": async () => {
        const sessions = (await query("show processlist")).filter(({ User }) => User === "relay");
        for (const { Id } of sessions) await query(`kill ${Id}`).catch(() => {}); // it may have just ended
      },
      "connections are reset": () => Promise.resolve(proxy.cut("reset")),
      "connections are refused": async () => {
        proxy.refuse();
        proxy.cut("end");
        await takeTime(TROUBLE_MS);
        proxy.heal();
      },
      "the server is read-only": async () => {
        await query("set global read_only = on");
        await takeTime(TROUBLE_MS);
        await query("set global read_only = off");
      },
    },
    crash: async () => {
      await server.kill();
      await server.start();
    },
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}

import assert from "node:assert/strict";
import { it } from "node:test";
import { Client } from "pg";
import { adaptClient } from "../../../src/storage/postgres/drivers/detect.ts";
import { closingIdleConnections } from "../../../src/storage/postgres/drivers/idle_connections.ts";
import { TRIM_INTERVAL_MS } from "../../../src/storage/connection/pool_trimmer.ts";
import { range } from "../../suite/storage/samples.ts";
import { newBunSql } from "../../support/bun_sql.ts";
import { postgresUrls } from "../../support/databases.ts";
import { passDeadlines } from "../../support/manual_time.ts";
import { startPgbouncer } from "../../support/pgbouncer.ts";
import { waitFor } from "../../support/wait_for.ts";

const { url } = postgresUrls().at(-1)!;

it("an idle Bun.sql pool settles on one connection after the pooler has timed out its clients", async () => {
  await using stack = new AsyncDisposableStack();
  const pooler = stack.use(await startPgbouncer(url, undefined, { default_pool_size: 1, query_wait_timeout: 2 }));
  const holder = stack.adopt(new Client(pooler.url), (client) => client.end());
  await holder.connect();
  await holder.query("begin");
  const counts = { opened: 0, closed: 0 };
  const sql = newBunSql(pooler.url, { onconnect: () => void counts.opened++, onclose: () => void counts.closed++ });
  const client = stack.adopt(closingIdleConnections(adaptClient(sql)!, sql), (client) => client.end(1));
  const timesOut = () => assert.rejects(client.transaction(() => Promise.resolve()), /query_wait_timeout/);
  await Promise.all(range(6).map(timesOut));

  const history: number[] = [];
  await waitFor(async () => {
    await passDeadlines(TRIM_INTERVAL_MS);
    history.push(counts.opened);
    return history.at(-10) === counts.opened && counts.opened - counts.closed <= 1;
  }, { what: "ten intervals without a new connection", everyMs: 50 });
});

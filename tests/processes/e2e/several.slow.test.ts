import assert from "node:assert/strict";
import { it } from "node:test";
import postgres from "postgres3";
import { fire, outboxHealth } from "../../../mod.ts";
import { availablePostgresVersion } from "../../support/postgres_binaries.ts";
import { startPostgres } from "../../support/postgres_server.ts";
import { startRelayProcess } from "../../support/processes.ts";
import { waitFor } from "../../support/wait_for.ts";
import { make, Placed } from "./several_app.ts";

const ROUND = 50;

async function openShard(name: string, cleanup: AsyncDisposableStack) {
  const server = cleanup.use(await startPostgres(availablePostgresVersion(15)));
  const outbox = cleanup.use(make(name, server.url));
  const connect = () => {
    const sql = postgres(server.url, { max: 1, onnotice: () => {} });
    cleanup.defer(() => sql.end({ timeout: 0 }));
    return sql;
  };
  await outbox.storage.migrate();
  await connect()`create table handled (id int, outbox text)`;
  let fired = 0;
  return {
    server,
    connect,
    place: () =>
      outbox.transaction(async (tx) => {
        for (let n = 0; n < ROUND; n++) await fire(tx, Placed({ id: fired++ }));
      }),
    async expectAllHandledOnce(): Promise<void> {
      const isDrained = () => outboxHealth(outbox).then(({ owed }) => owed === 0, () => false);
      await waitFor(isDrained, { what: `${name} to be drained`, everyMs: 100 });
      const rows = await connect()`select id, outbox from handled order by id`;
      assert.deepEqual([...rows], Array.from({ length: fired }, (_, id) => ({ id, outbox: name })));
    },
  };
}

it("two relays serve three Postgres servers while one is killed and restarted", async () => {
  await using cleanup = new AsyncDisposableStack();
  const [a, b, c] = [await openShard("a", cleanup), await openShard("b", cleanup), await openShard("c", cleanup)];
  const startRelay = async (...outboxes: string[]) =>
    cleanup.use(
      await startRelayProcess({
        outboxes,
        args: [new URL("several_app.ts", import.meta.url).pathname],
        env: { SHARD_URLS: JSON.stringify({ a: a.server.url, b: b.server.url, c: c.server.url }) },
      }),
    );
  const first = await startRelay("a", "b", "c");
  for (const shard of [a, b, c]) await shard.place().then(shard.expectAllHandledOnce);

  // The lock keeps deliveries in their transactions until the server dies.
  const sql = b.connect();
  await sql.unsafe("begin; lock table handled");
  await b.place();
  const isBlocked = async () => (await sql`select from pg_locks where not granted`).length > 0;
  await waitFor(isBlocked, { what: "a delivery to be running" });
  await b.server.stop("immediate");

  const second = await startRelay("a", "c");
  await second.line(/\[b\] could not .*start/);
  for (const shard of [a, c]) await shard.place().then(shard.expectAllHandledOnce);
  const url = /http:\/\/127\.0\.0\.1:\d+/.exec(await second.line("probes and metrics at"))![0];
  const isDegraded = async () => (await (await fetch(`${url}/readyz`)).json()).status === "degraded";
  await waitFor(isDegraded, { what: "a degraded relay", everyMs: 100 });

  await b.server.start();
  await b.expectAllHandledOnce();
  await second.line("[b] the relay is ready");
  first.kill("SIGTERM");
  assert.equal((await first.exited).code, 0);
  // Only the relay that started without b is left to deliver these.
  for (const shard of [a, b, c]) await shard.place().then(shard.expectAllHandledOnce);
  second.kill("SIGTERM");
  assert.equal((await second.exited).code, 0);
});

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Pool } from "pg";
import postgres from "postgres";
import { createOutbox, event, fire, receiver } from "../../../mod.ts";
import { Connections } from "../../../src/storage/postgres/connection/connections.ts";
import { PostgresStorage } from "../../../src/storage/postgres/storage.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";
import { timingOut } from "../../support/manual_time.ts";
import { startRelay } from "../../support/relay.ts";
import { tcpProxy } from "../../support/tcp_proxy.ts";
import { takeTime, waitFor } from "../../support/wait_for.ts";
import { type PruneQueries, pruneQueries } from "../../../src/operations/prune/queries.ts";
import { changedQueries } from "../../support/changed_storage.ts";

const Placed = event<{ n: number }>("orders.placed");
// Version 3 never awaits its query for types, whose failure after a cut would end the process.
const factories = {
  "postgres.js 4": (url: string) => (options: object) =>
    postgres(url, { ...options, onnotice: () => {}, fetch_types: false }),
  "pg": (url: string) => (options: object) => new Pool({ connectionString: url, ...options }),
};
const { version, url } = postgresUrls()[0]!;

/** Times out the calls that still meet silent connections, ever less often, so that healthy calls can finish. */
async function outlasting(work: Promise<unknown>): Promise<void> {
  const ended = work.then(() => true, () => true);
  for (let patienceMs = 100; !await Promise.race([ended, takeTime(patienceMs)]); patienceMs *= 2) {
    await timingOut(takeTime(2), 0);
  }
  await work;
}

describe(`a relay that prunes when it is idle, Postgres ${version}`, () => {
  for (const driver of ["postgres.js 4", "pg"] as const) {
    it(`recovers from a hung prune without overlapping runs, ${driver}`, async () => {
      await using place = await freshSchema(url);
      await using proxy = await tcpProxy(url);
      const connect = (url: string) =>
        new PostgresStorage(new Connections<unknown>(factories[driver](url) as never, null, null), place.schema);
      const storage = connect(proxy.url);
      await storage.migrate();
      let [running, most, failed, swept] = [0, 0, 0, 0];
      let hangs = true;
      const prune: PruneQueries["prune"] = async (...request) => {
        most = Math.max(most, ++running);
        if (hangs) proxy.stall();
        try {
          const batch = await storage.queries(pruneQueries).prune(...request);
          swept++;
          return batch;
        } catch (error) {
          failed++;
          throw error;
        } finally {
          running--;
        }
      };
      const ran: number[] = [];
      const receivers = [receiver(Placed, "stock", ({ n }) => ran.push(n))];
      const settings = { poll: { milliseconds: 20 }, pruneEvery: { milliseconds: 50 } };
      await using outbox = createOutbox({
        storage: changedQueries(storage, pruneQueries, { prune }),
        receivers,
        settings,
      });
      await using relay = await startRelay(outbox);
      await waitFor(() => running > 0, { what: "the sweep" });
      await timingOut(waitFor(() => failed > 0, { what: "the sweep to be given up" }));
      hangs = false;
      proxy.heal();
      await outlasting(waitFor(() => swept >= 4, { what: "another sweep" }));
      // No call times out from here on, so the delivery's claim cannot be lost.
      proxy.closeSilenced();
      await using owner = createOutbox({ storage: connect(url), receivers });
      await owner.transaction((tx) => fire(tx, Placed({ n: 1 })));
      await waitFor(() => ran.length === 1, { what: "the delivery, once the database answers" });
      await relay.stop();
      assert.deepEqual([ran, most, running], [[1], 1, 0]);
    });

    it(`stops in bounded time while the database hangs in a sweep, ${driver}`, async () => {
      await using place = await freshSchema(url);
      await using proxy = await tcpProxy(url);
      const storage = new PostgresStorage(
        new Connections<unknown>(factories[driver](proxy.url) as never, null, null),
        place.schema,
      );
      await storage.migrate();
      let isSweeping = false;
      const prune: PruneQueries["prune"] = (...request) => {
        isSweeping = true;
        proxy.stall();
        return storage.queries(pruneQueries).prune(...request);
      };
      await using outbox = createOutbox({
        storage: changedQueries(storage, pruneQueries, { prune }),
        receivers: [receiver(Placed, "stock", () => {})],
        settings: { poll: { milliseconds: 20 }, pruneEvery: { milliseconds: 50 } },
      });
      await using relay = await startRelay(outbox);
      await waitFor(() => isSweeping, { what: "the sweep" });
      assert.deepEqual(await timingOut(relay.stop()), {});
      proxy.heal();
    });
  }
});

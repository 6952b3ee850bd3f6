import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Pool } from "pg";
import postgres from "postgres";
import { createOutbox, event, fire, receiver } from "../../../mod.ts";
import { coreOf } from "../../../src/core.ts";
import { Connections } from "../../../src/storage/postgres/connection/connections.ts";
import { PostgresStorage } from "../../../src/storage/postgres/storage.ts";
import type { Backend } from "../../../src/storage/contract/backend.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";
import { tcpProxy } from "../../support/tcp_proxy.ts";
import { patientHealthApp } from "../../support/health_app.ts";
import { ManualTimeout, timingOut } from "../../support/manual_time.ts";
import { startUpkeep } from "../../../src/maintenance/tasks.ts";

const token = "correct-horse-battery";
const Placed = event<null>("orders.placed");
// Version 3 never awaits its query for types, whose failure after a cut would end the process.
const factories = {
  "postgres.js 4": (url: string) => (options: object) =>
    postgres(url, { ...options, onnotice: () => {}, fetch_types: false }),
  "pg": (url: string) => (options: object) => new Pool({ connectionString: url, ...options }),
};

for (const { version, url } of postgresUrls()) {
  describe(`POST /deliver while Postgres ${version} is stalled`, () => {
    for (const driver of ["postgres.js 4", "pg"] as const) {
      it(`responds by its deadline, and close waits for started work, ${driver}`, async () => {
        using timeout = new ManualTimeout();
        await using place = await freshSchema(url);
        await using proxy = await tcpProxy(url);
        const connect = (url: string) =>
          new PostgresStorage(new Connections<unknown>(factories[driver](url) as never, null, null), place.schema);
        const storage = connect(proxy.url);
        await storage.migrate();
        let claims = 0;
        let ended = 0;
        const stalling: Backend = new Proxy(storage as Backend, {
          get(target, verb) {
            if (verb === "claim") {
              return (...request: Parameters<Backend["claim"]>) => {
                claims++;
                proxy.stall();
                void timeout.hang();
                return storage.claim(...request).finally(() => ended++);
              };
            }
            const value: unknown = Reflect.get(target, verb, target);
            return typeof value === "function" ? value.bind(target) : value;
          },
        });
        const stock = receiver(Placed, "stock", () => {});
        const outbox = createOutbox({ storage: stalling, receivers: [stock] });
        await outbox.transaction((tx) => fire(tx, Placed(null)));
        // Maintenance has a longer timeout, so it must not be in flight when the claim stalls.
        const core = coreOf(outbox, "finish its maintenance");
        startUpkeep(core);
        await Promise.all(core.background);
        const response = await patientHealthApp(outbox, { token })
          .request("/deliver?deadline=240s", { method: "POST", headers: { authorization: `Bearer ${token}` } });
        assert.deepEqual([response.status, claims, ended], [503, 1, 0]);
        assert.match(await response.text(), /the deadline of 240 s has passed.*the database does not answer/);
        await timingOut(outbox.close());
        assert.equal(ended, 1);

        await using next = createOutbox({ storage: connect(url), receivers: [stock] });
        const again = await patientHealthApp(next, { token })
          .request("/deliver", { method: "POST", headers: { authorization: `Bearer ${token}` } });
        assert.equal((await again.json() as { counts: { succeeded: number } }).counts.succeeded, 1);
      });
    }
  });
}

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createClient } from "@libsql/client";
import { createOutbox, event, fire, joinTransaction, MigrationsMissing, receiver } from "../../../../mod.ts";
import { libsqlStorage } from "../../../../src/storage/sqlite/mod.ts";
import { temporaryFile } from "../../../support/databases.ts";
import { startHrana } from "../../../support/hrana_server.ts";
import { tursoClient } from "../../../support/turso_client.ts";
import { count } from "./given.ts";

const Placed = event<null>("orders.placed");
const Vetoed = event<null>("orders.vetoed");
const receivers = [
  receiver(Placed, "mail", () => {}),
  receiver(Vetoed, "veto", () => Promise.reject(new Error("veto")), { mode: "inline" }),
];
/** Each client has its own words for a transaction that has ended. */
const CLOSED = /closed/i;
const CLIENTS = ["a file", "a server", "Turso's client"] as const;

function refusing(operation: string): string {
  return `create trigger "${operation}" before ${operation} begin select raise(abort, 'refused: ${operation}'); end`;
}

async function given(kind: typeof CLIENTS[number], { migrates = true } = {}) {
  const stack = new AsyncDisposableStack();
  const file = stack.use(temporaryFile());
  const url = kind === "a file" ? file.url : stack.use(await startHrana(file.path)).url;
  const opened = kind === "Turso's client" ? tursoClient({ url }) : createClient({ url });
  const client = stack.adopt(opened, (client) => client.close());
  const storage = libsqlStorage(client);
  const outbox = stack.use(createOutbox({ storage, receivers }));
  if (migrates) await storage.migrate();
  await client.execute("create table orders (id)");
  return {
    client,
    outbox,
    /** Writes an order, catches the error of its fire, and tries to commit. */
    async placeOrder() {
      const trx = await client.transaction("write");
      await trx.execute("insert into orders values (1)");
      const error = await fire(joinTransaction(outbox, trx), Placed(null)).catch((error) => error);
      await trx.commit().catch(() => {});
      return error;
    },
    stored: async () => ({ orders: await count(client, "orders"), events: await count(client, "owed_events") }),
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

for (const kind of CLIENTS) {
  describe(`a fire whose error is caught, on ${kind}`, () => {
    it("leaves the application's work and no event, if the deliveries were refused", async () => {
      await using app = await given(kind);
      await app.client.execute(refusing("insert on owed_deliveries"));
      assert.match(String(await app.placeOrder()), /refused: insert on owed_deliveries/);
      assert.deepEqual(await app.stored(), { orders: 1, events: 0 });
    });

    it("rolls the transaction back if the event cannot be deleted", async () => {
      await using app = await given(kind);
      await app.client.execute(refusing("insert on owed_deliveries"));
      await app.client.execute(refusing("delete on owed_events"));
      assert.match(String(await app.placeOrder()), /refused: insert on owed_deliveries/);
      assert.deepEqual(await app.stored(), { orders: 0, events: 0 });
    });

    it("commits no later statement after a veto, and rejects the commit", async () => {
      await using app = await given(kind);
      const trx = await app.client.transaction("write");
      await trx.execute("insert into orders values (1)");
      await assert.rejects(fire(joinTransaction(app.outbox, trx), Vetoed(null)), /veto/);
      await assert.rejects(async () => await trx.execute("insert into orders values (2)"), CLOSED);
      await assert.rejects(async () => await trx.commit(), CLOSED);
      assert.deepEqual(await app.stored(), { orders: 0, events: 0 });
    });

    it("fails a commit that did not await the fire, if the deliveries were refused", async () => {
      await using app = await given(kind);
      await app.client.execute(refusing("insert on owed_deliveries"));
      const trx = await app.client.transaction("write");
      await trx.execute("insert into orders values (1)");
      const firing = fire(joinTransaction(app.outbox, trx), Placed(null));
      await Promise.all([firing, trx.commit()].map((call) => assert.rejects(call, /refused: insert/)));
      assert.deepEqual(await app.stored(), { orders: 0, events: 0 });
    });

    it("commits a transaction that a proxy traces", async () => {
      await using app = await given(kind);
      const calls: PropertyKey[] = [];
      const trx = new Proxy(await app.client.transaction("write"), {
        get(target, name) {
          if (typeof Reflect.get(target, name) !== "function") return Reflect.get(target, name);
          return (...args: unknown[]) => (calls.push(name), Reflect.get(target, name).apply(target, args));
        },
      });
      await trx.execute("insert into orders values (1)");
      await fire(joinTransaction(app.outbox, trx), Placed(null));
      await trx.commit();
      assert.deepEqual(await app.stored(), { orders: 1, events: 1 });
      assert.equal(calls.filter((name) => name === "commit").length, 1);
    });

    it("leaves the application's work if the event itself was refused", async () => {
      await using app = await given(kind);
      await app.client.execute(refusing("insert on owed_events"));
      await app.client.execute("drop table owed_deliveries");
      assert.match(String(await app.placeOrder()), /refused: insert on owed_events/);
      assert.deepEqual(await app.stored(), { orders: 1, events: 0 });
    });

    it("leaves the application's work if the tables are missing", async () => {
      await using app = await given(kind, { migrates: false });
      assert.ok(await app.placeOrder() instanceof MigrationsMissing);
      assert.equal(await count(app.client, "orders"), 1);
    });
  });
}

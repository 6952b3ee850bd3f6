/**
 * Damages a projection, and rebuilds it: deno run -A examples/projection/demo.ts
 * @module
 */
import { createClient } from "@libsql/client";
import { createOutbox, deliverPending, fireAll } from "@owed/outbox";
import { libsqlStorage } from "@owed/outbox/libsql";
import { balances, Closed, Credited, Opened } from "./balances.ts";
import { rebuild } from "./rebuild.ts";

const storage = libsqlStorage(() => createClient({ url: ":memory:" }));
await using outbox = createOutbox({ storage, receivers: [balances] });
const query = (sql: string) => outbox.transaction(({ client }) => client.execute(sql));
const table = async () => (await query("select * from balances")).rows.map((row) => Array.from(row));
await query("create table balances (id integer primary key, plan text not null, cents integer not null)");

const history = [Opened({ id: 1, plan: "pro" }), Credited({ id: 1, cents: 500 }), Opened({ id: 2, plan: "free" })];
await outbox.transaction((tx) => fireAll(tx, history, { serialize: true }));
await deliverPending(outbox); // in production, a relay does this
console.log(await table()); // [ [ 1, "pro", 500 ], [ 2, "free", 0 ] ]

await query("update balances set cents = -1"); // the damage of a bug
await outbox.transaction((tx) => fireAll(tx, [Credited({ id: 1, cents: 20 }), Closed({ id: 2 })], { serialize: true }));
await rebuild(outbox, "balances", () => query("delete from balances"), { "account.opened": 2 });
await deliverPending(outbox);
console.log(await table()); // [ [ 1, "pro", 520 ] ]

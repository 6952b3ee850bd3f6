/**
 * Fires until killed: one to three events per transaction, with their ledger changes. A quarter of the events are
 * undone in a savepoint, and a quarter of the transactions roll back. Two in five go through a plain producer, whose
 * events the relays must route. It waits while the backlog is large, so that the storm can finish. Started by storm.ts.
 */
import process from "node:process";
import { createOutbox, fire } from "../../mod.ts";
import { applicationStorage } from "../support/application_storage.ts";
import { waitFor } from "../support/wait_for.ts";
import { Happened, ledgerOf, outbox as bind, owedOn } from "./app.ts";
import { backendOf } from "../../src/storage/contract/backend.ts";
import { monitorQueries } from "../../src/operations/monitor/queries.ts";

const MOST_OWED = 60;
const storage = backendOf(
  process.env.PROOF_DRIVER === "pg" ? (await import("./app_on_pg.ts")).outbox.storage : await applicationStorage(),
);
const ledger = ledgerOf(storage);
const listing = { outbox: bind(storage), owed: owedOn(storage) };
const plain = {
  outbox: createOutbox({ storage, receivers: [], events: [Happened] }),
  owed: [`owed.route ${Happened.name}`, ...listing.owed],
};
console.log("ready");

const undone = new Error("undone");
// Errors do not matter here: the checker verifies that each change and its event committed together.
const ignore = () => {};
const isLittle = () => storage.queries(monitorQueries).health().then((health) => health.owed < MOST_OWED, () => false);
for (let n = process.pid * 1_000;; n++) {
  if (n % 10 === 0) {
    await waitFor(isLittle, { what: "the backlog to shrink" });
  }
  const { outbox, owed } = n % 5 < 2 ? plain : listing;
  await outbox.transaction(async (tx) => {
    for (let i = 0; i <= n % 3; i++) {
      if ((n + i) % 4 === 0) {
        await tx.savepoint(async (inner) => {
          const id = await fire(inner, Happened({ n: -n }));
          await ledger.changed(inner.client, id!, owed);
          throw undone;
        }).catch(ignore);
        continue;
      }
      // A commit whose connection was cut may still be running. The lock keeps each key's ids in commit order.
      const id = await fire(tx, Happened({ n }), { serialize: true });
      await ledger.changed(tx.client, id!, owed);
    }
    if (n % 4 === 1) throw undone;
  }).catch(ignore);
}

import assert from "node:assert/strict";
import { createOutbox, deliverPending, fire, runRelay } from "../../../../mod.ts";
import { waitFor } from "../../../support/wait_for.ts";
import type { Cases } from "../given.ts";
import { onOrder, order } from "../samples.ts";
import { keepAliveCases } from "./keep_alive.ts";
import { backendOf } from "../../../../src/storage/contract/backend.ts";

export const afterCommitCases: Cases = {
  ...keepAliveCases,

  "by default a transaction resolves when on-commit receivers and eager attempts are done": async (given) => {
    const ran: string[] = [];
    const slowly = (what: string) => async () => {
      for (let i = 0; i < 50; i++) await Promise.resolve();
      ran.push(what);
    };
    const outbox = given.outbox([
      onOrder("eager", slowly("eager"), { eager: true }),
      onOrder("after", slowly("after"), { mode: "on-commit" }),
    ]);
    await given.fire(outbox, order());
    assert.deepEqual(ran, ["eager", "after"]);
  },

  "in background mode the transaction resolves first, and close waits": async (given) => {
    await using database = await given.fresh();
    await database.storage.migrate();
    const gate = Promise.withResolvers<void>();
    const ran: string[] = [];
    const outbox = createOutbox({
      storage: database.storage,
      receivers: [
        onOrder("eager", () => gate.promise.then(() => ran.push("eager")), { eager: true }),
        onOrder("after", () => gate.promise.then(() => ran.push("after")), { mode: "on-commit" }),
      ],
      settings: { afterCommit: "background" },
    });
    await outbox.transaction((tx) => fire(tx, order()));
    assert.deepEqual(ran, []);
    let closed = false;
    const closing = outbox.close().then(() => closed = true);
    await backendOf(outbox.storage).findEvents({}); // time enough for a close that does not wait
    assert.equal(closed, false);
    gate.resolve();
    await closing;
    assert.deepEqual(ran, ["eager", "after"]);
  },

  "a background on-commit failure is only logged": async (given) => {
    const outbox = given.outbox([onOrder("after", () => Promise.reject(new Error("no luck")), { mode: "on-commit" })], {
      settings: { afterCommit: "background" },
    });
    await given.fire(outbox, order());
    await waitFor(() => given.logs.lines("error").length === 1, { what: "the line in the log" });
  },

  "close is idempotent and runs on disposal": async (given) => {
    await using database = await given.fresh();
    let closes = 0;
    const storage = given.changed({ close: () => (closes++, database.storage.close()) }, database.storage);
    const outbox = createOutbox({ storage, receivers: [onOrder("stock")] });
    await outbox[Symbol.asyncDispose]();
    assert.equal(closes, 1);
    await Promise.all([outbox.close(), outbox.close()]);
    assert.equal(closes, 1);

    const other = createOutbox({ storage, receivers: [] });
    await Promise.all([other.close(), other.close(), other[Symbol.asyncDispose]()]);
    assert.equal(closes, 2);
  },

  "a closed outbox rejects all calls": async (given) => {
    await using database = await given.fresh();
    const outbox = createOutbox({ storage: database.storage, receivers: [onOrder("stock")] });
    await outbox.close();
    const asked = [
      () => outbox.transaction((tx) => fire(tx, order())),
      () => outbox.joining(() => Promise.resolve()),
      () => fire(outbox, order()),
      () => deliverPending(outbox),
      () => runRelay(outbox),
    ];
    for (const ask of asked) await assert.rejects(ask, /^TypeError: Cannot use this outbox: it was closed$/);
  },

  "a process that fires announces its receivers": async (given) => {
    const outbox = given.outbox([onOrder("stock"), onOrder("after", () => {}, { mode: "on-commit" })], {
      app: "shop",
      release: "1.2.3",
    });
    await given.fire(outbox, order());
    const listed = () =>
      given.database.query(`select receiver_key, app, r.release from ${given.database.table("receivers")} r`);
    await waitFor(async () => (await listed()).length > 0, { what: "the announcement" });
    assert.deepEqual((await listed()).map((row) => ({ ...row })), [
      { receiver_key: "stock", app: "shop", release: "1.2.3" },
    ]);
  },

  "a failed announcement is harmless": async (given) => {
    const storage = given.changed({ announce: () => Promise.reject(new Error("no")) });
    await given.fire(given.outbox([onOrder("stock")], { storage }), order());
    assert.deepEqual(await given.outcomes(), ["stock pending 0"]);
  },
};

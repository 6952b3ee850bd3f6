import assert from "node:assert/strict";
import { it } from "node:test";
import { createClient } from "@libsql/client";
import { Ledger } from "../../../src/delivery/limits/ledger.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { claimed, coreOf } from "./given.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

it("a row that is released twice is refunded once", async () => {
  using cleanup = new DisposableStack();
  const storage = backendOf(
    libsqlStorage(cleanup.adopt(createClient({ url: ":memory:" }), (client) => client.close())),
  );
  await storage.migrate();
  const ledger = new Ledger(coreOf({ limits: storage.limits! }), "receiver", () => 1_000_000n);
  const limits = { concurrency: undefined, globalConcurrency: undefined, rate: { max: 2, perMs: 60_000 } };
  const [released, started] = [claimed(1), claimed(2)];
  assert.deepEqual((await ledger.charge(limits, [released, started])).rows, [released, started]);

  for (const _ of [1, 2]) {
    ledger.correct(released, false);
    await ledger.flushed;
  }

  assert.equal((await ledger.charge(limits, [claimed(3), claimed(4)])).rows.length, 1);
});

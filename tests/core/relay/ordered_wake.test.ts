import assert from "node:assert/strict";
import { it } from "node:test";
import { createClient } from "@libsql/client";
import { event, fire, receiver } from "../../../mod.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { Given } from "../../suite/idle/given.ts";
import { startRelay } from "../../support/relay.ts";
import { waitFor } from "../../support/wait_for.ts";
import { type Backend, backendOf } from "../../../src/storage/contract/backend.ts";

const Placed = event<{ id: number }>("order.placed", { key: ({ id }) => `order-${id}` });

it("claims for an ordered receiver without a lookup when a fire wakes the relay", async () => {
  const storage: Backend = backendOf(libsqlStorage(createClient({ url: ":memory:" })));
  const given = new Given({ storage, reads: () => Promise.resolve(0), [Symbol.asyncDispose]: () => storage.close() });
  const steps: string[] = [];
  const ship = receiver(Placed, "ship", () => void steps.push("deliver"), { ordered: true });
  await using outbox = given.outbox([ship], { wake: "notify" });
  await using _relay = await startRelay(outbox);
  await given.pass(1);
  const { recent } = storage.targets!;
  storage.targets!.recent = (...args) => (steps.push("look up"), recent(...args));
  await outbox.transaction((tx) => fire(tx, Placed({ id: 1 })));
  await waitFor(() => steps.includes("deliver"), { what: "the delivery" });
  assert.equal(steps[0], "deliver");
});

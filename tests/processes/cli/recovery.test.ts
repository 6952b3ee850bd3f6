import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createOutbox, deliverPending, event, fireAll } from "../../../mod.ts";
import { Noted } from "../../support/cli/apps/function.ts";
import { places, type Shop, shop } from "../../support/cli/shop.ts";
import { UNRELATED } from "../../suite/outbox/samples.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

async function json(given: Shop, line: string) {
  const [name, ...args] = line.split(" ");
  const { stdout, stderr } = await given.command(name!, ...args);
  assert.ok(stdout, stderr);
  return JSON.parse(stdout);
}

for (const [name, open] of Object.entries(places)) {
  describe(`recovery commands on ${name}`, () => {
    it("page through past events and backfill them", async () => {
      await using given = await shop(await open());
      const Removed = event<{ n: number }>("cli.removed");
      const before = createOutbox({ storage: given.outbox.storage, receivers: [UNRELATED], events: [Noted, Removed] });
      const [a, b, removed] = await before.transaction((tx) =>
        fireAll(tx, [Noted, Noted, Removed].map((each) => each({ n: 1 })))
      );
      assert.equal((await json(given, "events --limit 2 --since 1 hour ago")).next, b);
      assert.equal((await json(given, `events --after ${b}`)).events[0].id, a);
      assert.equal((await json(given, "backfill --receiver note --until 2020-01-01 --yes")).added, 0);
      assert.equal((await given.command("backfill", "--receiver", "note")).code, 2);
      assert.deepEqual(await json(given, "backfill --receiver note --yes"), {
        events: 2,
        added: 2,
        suppressed: 0,
        next: null,
        dryRun: false,
      });
      assert.deepEqual(await given.statuses(), { pending: 2 });
      assert.deepEqual((await json(given, `replay ${a} ${removed} --yes`)).skipped, { undeclared: 1, pending: 1 });
    });

    it("report what they skipped and why", async () => {
      await using given = await shop(await open());
      const { storage } = given.outbox;
      await given.fire(1);
      await deliverPending(given.outbox);
      await given.fire(1);
      await backendOf(storage).claim({ worker: "w", receivers: [{ key: "note", leaseMs: 600_000 }], limit: 1 });
      const ids = [...await backendOf(storage).findDeliveries({}), { id: "999999999" }].map(({ id }) =>
        `--delivery-id ${id}`
      )
        .join(" ");
      const always = { notFound: 1, running: 1, succeeded: 1 };
      assert.deepEqual((await json(given, `requeue ${ids} --limit 0`)).skipped, { ...always, pending: 1, excluded: 1 });
      assert.deepEqual(await json(given, `cancel ${ids} --reason x --yes`), {
        cancelled: 3,
        dryRun: false,
        skipped: { notFound: 1, succeeded: 1 },
      });
    });
  });
}

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { attributed, fire, listDeliveries, listPauses, PermanentFailure, receiver } from "../../../mod.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { startRelay } from "../../support/relay.ts";
import { waitFor } from "../../support/wait_for.ts";
import type { Backend } from "./backends.ts";
import { DISTANT_BACKOFF, openShop, Placed } from "./fixture.ts";
import { Visitor } from "./visitor.ts";

/** A running relay whose one receiver, `ship`, does what `partner` says. */
async function openWithRelay(backend: Backend) {
  const partner = {
    failure: undefined as Error | undefined,
    started: [] as string[],
    shipped: [] as string[],
    hold: Promise.resolve(),
  };
  const ship = receiver(Placed, "ship", async ({ id }) => {
    partner.started.push(id);
    await partner.hold;
    if (partner.failure) throw partner.failure;
    partner.shipped.push(id);
  }, { ordered: true, onDead: "block", targets: () => ["acme"], backoff: DISTANT_BACKOFF });
  const cleanup = new AsyncDisposableStack();
  const { outbox } = cleanup.use(await openShop(backend, [ship]));
  cleanup.use(await startRelay(outbox));
  const visitor = new Visitor(outbox);
  const statuses = async () =>
    (await listDeliveries(outbox)).deliveries.map(({ status }) => status).reverse().join(" ");
  return {
    outbox,
    partner,
    visitor,
    place: (id: string) => fire(outbox, Placed({ id })),
    /** Previews and confirms an action, and checks what the next page says. */
    async act(query: string, result: string, typed: Record<string, string> = {}) {
      await visitor.open(query);
      const page = await visitor.submit(typed);
      assert.ok(page.includes(result), page);
    },
    /** Waits until the deliveries have these statuses, oldest first. */
    reach: (expected: string) => waitFor(async () => await statuses() === expected, { what: `statuses ${expected}` }),
    [Symbol.asyncDispose]: () => cleanup.disposeAsync(),
  };
}

/** Registers the tests that perform each action on deliveries, pauses and personal data beside a running relay. */
export function actionsWithRelayTests(backend: Backend): void {
  describe(`the dashboard's actions beside a relay on ${backend}`, () => {
    it("retry, requeue, dismiss, restore, replay and unblock deliveries", async () => {
      await using shop = await openWithRelay(backend);
      const { partner, place, act, reach } = shop;
      partner.failure = new Error("HTTP 502");
      await place("a");
      await reach("failed");
      partner.failure = new PermanentFailure("HTTP 410");
      await act("retry&receiver=ship", "Brought forward 1 delivery.");
      await reach("dead");
      await act("dismiss&receiver=ship", "Dismissed 1 delivery.", { reason: "gone" });
      await reach("cancelled");
      await act("restore&receiver=ship", "Restored 1 delivery.");
      await reach("dead");

      partner.failure = undefined;
      await place("a");
      await act("unblock&receiver=ship&key=a", "Skipped 1 dead delivery.");
      await reach("dead succeeded");
      await act("requeue&receiver=ship", "Requeued 1 delivery.");
      await reach("succeeded succeeded");
      const [newest] = (await listDeliveries(shop.outbox)).deliveries;
      await act(`replayDeliveries&delivery=${newest!.id}`, "Replayed 1 delivery.");
      await reach("succeeded succeeded");
      assert.deepEqual(partner.shipped, ["a", "a", "a"]);
    });

    it("pause and resume a receiver, a lane and a target, and cancel what waits", async () => {
      await using shop = await openWithRelay(backend);
      const { partner, place, act, reach } = shop;
      const pauses = [
        ["pause", "resume", "receiver=ship", "receiver"],
        ["pause", "resume", "lane=default", "receiver"],
        ["pauseTarget", "resumeTarget", "receiver=ship&target=acme", "target"],
      ] as const;
      for (const [index, [pause, resume, selection, noun]] of pauses.entries()) {
        await act(`${pause}&${selection}`, `Paused 1 ${noun}.`, { reason: "maintenance", minutes: "60" });
        assert.deepEqual((await listPauses(shop.outbox)).map(({ actor, reason }) => [actor, reason]), [[
          "ops",
          "maintenance",
        ]]);
        await place("unwanted");
        await act("cancel&receiver=ship", "Cancelled 1 delivery.", { reason: "a test order" });
        await place(selection);
        await act(`${resume}&${selection}`, `Resumed 1 ${noun}.`);
        await reach(Array(index + 1).fill("cancelled succeeded").join(" "));
      }
      assert.deepEqual(partner.shipped, pauses.map(([, , selection]) => selection));
    });

    it("erase a key whose attempt is running, the events that hold it, an actor and an event", async () => {
      await using shop = await openWithRelay(backend);
      const { outbox, partner, visitor, place, act, reach } = shop;
      await attributed({ correlationId: "user-42" }, () => place("order-7"));
      await attributed({ actor: "user:9" }, () => place("order-8"));
      const single = await place("order-9");
      await place("kept");
      await reach("succeeded succeeded succeeded succeeded");
      const [started, attempt] = [partner.started.length, Promise.withResolvers<void>()];
      partner.hold = attempt.promise;
      try {
        await place("user-42");
        await place("user-42");
        await waitFor(() => partner.started.length > started, { what: "the attempt to start" });
        await act("erase&key=user-42", "1 row that a running attempt was using");
      } finally {
        attempt.resolve();
      }
      await visitor.follow("Erase these");
      await visitor.submit();
      await reach("succeeded succeeded succeeded succeeded succeeded cancelled");
      // The relay's maintenance may have finished the erasure by now.
      await visitor.open("erase&key=user-42");
      if (!visitor.text.includes("Nothing to change")) assert.match(await visitor.submit(), /found no other row/);
      await act("erase&actor=user:9", "Erased 2 records. A search");
      await act(`erase&event=${single}`, "Erased 2 records. Nothing of the event");

      const stored = JSON.stringify(
        (await backendOf(outbox.storage).findEvents({})).map((
          { key, actor, correlationId, payload },
        ) => [key, actor, correlationId, payload]),
      );
      assert.deepEqual(stored.match(/user-42|user:9|order-\d|kept/g), ["kept", "kept"]);
      assert.equal(partner.shipped.filter((id) => id === "user-42").length, 1);
    });
  });
}

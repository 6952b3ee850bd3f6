import assert from "node:assert/strict";
import { deliverPending, event, receiver, type Storage } from "../../../../mod.ts";
import type { Heads } from "../../../../src/storage/contract/ordered.ts";
import { takeTime, turn, waitFor } from "../../../support/wait_for.ts";
import { type Cases, type Given, later, upTo } from "../given.ts";
import { aboutTime } from "../timing.ts";
import type { RecentDelivery } from "../../../../src/storage/contract/targets.ts";

const Step = event<{ key: string; n: number }>("steps.taken", { key: ({ key }) => key });

const of = (key: string, count: number) => upTo(count).map((n) => Step({ key, n }));
const settings = { poll: { milliseconds: 20 }, lease: { hours: 1 } };

/** An in-memory libSQL database runs one delivery at a time, and so hands nothing over. */
const hasOneSlot = (given: Given) => given.storage.capabilities.maxConcurrency === 1;

/** An ordered receiver that records each step and runs `work`. */
function noting(ran: string[], work: () => unknown = () => {}) {
  return receiver(Step, "walk", async ({ key, n }) => {
    ran.push(`${key}${n}`);
    await work();
  }, { ordered: true });
}

function dueRowOf(receiverKey: string): RecentDelivery {
  return { id: "1", receiverKey, target: "", orderKey: "a", availableAt: 0n, isDue: true, waitMs: 0 };
}

/**
 * A storage whose replies can be held back or lost. A claim without a scan is a hand-over. Scans find nothing between the
 * first row and the first hand-over, so that they cannot take its row.
 */
class Faults {
  readonly storage: Storage;
  readonly log: string[] = [];
  afterHandOver: () => unknown = () => {};
  beforeRelease: () => unknown = () => {};
  #isReserved: boolean | undefined;
  #claim: "works" | "fails" | "failed" = "works";

  constructor(given: Given) {
    this.storage = given.changed({
      // The receiver never looks idle, so that every poll sends a claim that can fail.
      targets: { recent: (receivers) => Promise.resolve(receivers.map(({ key }) => dueRowOf(key))) },
      settle: (...args) => (this.log.push("settle"), given.storage.settle(...args)),
      claimOrdered: async (request) => {
        if (request.window > 0) return await this.#scan(() => given.storage.claimOrdered(request));
        const heads = await given.storage.claimOrdered(request);
        this.#isReserved = false;
        this.log.push("handed over");
        await this.afterHandOver();
        return heads;
      },
      releaseUnknown: async (...args) => {
        this.log.push("releasing");
        await this.beforeRelease();
        const count = await given.storage.releaseUnknown(...args);
        this.log.push(`released ${count}`);
        return count;
      },
    });
  }

  async #scan(claim: () => Promise<Heads>): Promise<Heads> {
    if (this.#claim === "fails") {
      this.#claim = "failed";
      throw new Error("down");
    }
    const isRecovery = this.#claim === "failed";
    const result = this.#isReserved ? { rows: [], next: new Map() } : await claim();
    if (result.rows.length > 0) this.#isReserved ??= true;
    if (isRecovery) this.#claim = "works";
    return result;
  }

  /** Fails one claim. Resolves when the relay has claimed again, and so wants to release the claims that it lost. */
  async failClaim(): Promise<void> {
    this.#claim = "fails";
    await waitFor(() => this.#claim === "works", { what: "the next claim" });
    await turn();
  }
}

export const handOverCases: Cases = {
  "lost claims are not released while a hand-over is in flight": async (given) => {
    if (hasOneSlot(given)) return;
    const [ran, faults, reply] = [[] as string[], new Faults(given), Promise.withResolvers<void>()];
    faults.afterHandOver = () => reply.promise;
    const outbox = given.outbox([noting(ran)], { storage: faults.storage, settings });
    await given.fire(outbox, ...of("a", 2));
    await using _relay = await given.relay(outbox);
    await waitFor(() => faults.log.includes("handed over"), { what: "the hand-over" });
    await faults.failClaim();
    const during = [...faults.log];
    reply.resolve();
    assert.deepEqual(during, ["settle", "handed over"]);
    await waitFor(() => faults.log.includes("released 0") && ran.length === 2, { what: "the release" });
  },

  "no key is handed over while lost claims are released": async (given) => {
    if (hasOneSlot(given)) return;
    const [ran, faults] = [[] as string[], new Faults(given)];
    const [handler, release] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    faults.beforeRelease = () => release.promise;
    const outbox = given.outbox([noting(ran, () => handler.promise)], { storage: faults.storage, settings });
    await given.fire(outbox, ...of("a", 2));
    await using _relay = await given.relay(outbox);
    await waitFor(() => ran.length === 1, { what: "the handler" });
    await faults.failClaim();
    handler.resolve();
    for (const _ of upTo(5)) await turn();
    const during = [...faults.log];
    release.resolve();
    assert.deepEqual(during, ["releasing"]);
    await waitFor(() => faults.log.includes("released 0") && ran.length === 2, { what: "the next row" });
  },

  "a hand-over without a reply counts its success, and its key does not wait for a lease": async (given) => {
    if (hasOneSlot(given)) return;
    const [ran, faults] = [[] as string[], new Faults(given)];
    faults.afterHandOver = () => {
      faults.afterHandOver = () => {};
      throw new Error("no reply");
    };
    const options = { storage: faults.storage, settings: { ...settings, keepSettled: false } };
    const outbox = given.outbox([noting(ran)], options);
    await given.fire(outbox, ...of("a", 3));
    await using relay = await given.relay(outbox);
    await waitFor(() => ran.length === 3, { what: "the whole key" });
    assert.deepEqual([ran, await relay.stop()], [["a1", "a2", "a3"], { succeeded: 3 }]);
  },

  "a relay that stops during a hand-over releases the row": async (given) => {
    if (hasOneSlot(given)) return;
    const [faults, reply] = [new Faults(given), Promise.withResolvers<void>()];
    faults.afterHandOver = () => reply.promise;
    const outbox = given.outbox([noting([])], { storage: faults.storage, settings });
    await given.fire(outbox, ...of("a", 2));
    await using relay = await given.relay(outbox);
    await waitFor(() => faults.log.includes("handed over"), { what: "the hand-over" });
    const stopping = relay.stop();
    reply.resolve();
    assert.deepEqual(await stopping, { succeeded: 1 });
    assert.deepEqual((await given.rows()).map(({ status }) => status), ["succeeded", "pending"]);
  },

  "slow keys that fill every slot make way for another key": async (given) => {
    const ran: string[] = [];
    // Longer than a claimed row waits for a slot.
    const outbox = given.outbox([noting(ran, () => takeTime(400))], { settings });
    await given.fire(outbox, ...of("a", 15), ...of("b", 15));
    await using _relay = await given.relay(outbox, { concurrency: 2 });
    await waitFor(() => ran.length >= 2, { what: "both keys" });
    await given.fire(outbox, ...of("c", 1));
    await waitFor(() => ran.includes("c1"), { what: "the other key" });
    assert.ok(ran.indexOf("c1") < 24, ran.join());
  },

  "with one slot, keys keep their due order": aboutTime(async (given) => {
    const ran: string[] = [];
    const outbox = given.outbox([noting(ran, turn)]);
    await given.fire(outbox, ...upTo(3).flatMap((n) => [Step({ key: "a", n }), Step({ key: "b", n })]));
    await using _relay = await given.relay(outbox, { concurrency: 1 });
    await waitFor(() => ran.length === 6, { what: "both keys" });
    assert.equal(ran.join(" "), "a1 b1 a2 b2 a3 b3");
  }),

  "a key that is not handed over does not wait for a scan of all waiting keys": async (given) => {
    let claims = 0;
    const storage = given.changed({ claimOrdered: (request) => (claims++, given.storage.claimOrdered(request)) });
    const due = ({ key }: { key: string }) => later({ hours: key === "a" ? 0 : 2 });
    const outbox = given.outbox([receiver(Step, "walk", () => {}, { ordered: true, due })], { storage });
    await given.fire(outbox, ...upTo(600).flatMap((n) => of(`waiting-${n}`, 1)), ...of("a", 20));
    assert.deepEqual(await deliverPending(outbox, { now: later({ hours: 1 }) }), { succeeded: 20 });
    assert.ok(claims < 50, `${claims} claims`);
  },

  "a target's key that is not handed over does not wait for a scan of its waiting keys": async (given) => {
    let claims = 0;
    const targets = given.storage.targets!;
    const claim: typeof targets.claim = (request) => (claims++, targets.claim(request));
    const storage = given.changed({ targets: { ...targets, claim } });
    const due = ({ key }: { key: string }) => later({ hours: key === "a" ? 0 : 2 });
    const options = { ordered: true, due, targets: () => ["acme"], perTarget: { concurrency: 1 } };
    const outbox = given.outbox([receiver(Step, "walk", () => {}, options)], { storage });
    await given.fire(outbox, ...upTo(600).flatMap((n) => of(`waiting-${n}`, 1)), ...of("a", 20));
    assert.deepEqual(await deliverPending(outbox, { now: later({ hours: 1 }) }), { succeeded: 20 });
    assert.ok(claims < 50, `${claims} claims`);
  },
};

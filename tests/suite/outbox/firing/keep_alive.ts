import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { deliverOne, deliverPending, fire, joinTransaction, type Outbox } from "../../../../mod.ts";
import { type Case, type Cases, type Given, later, rejection } from "../given.ts";
import { onOrder, order } from "../samples.ts";
import { successQueries } from "../../../../src/storage/sql/queries/successes.ts";

/** Like Vercel, it finds the request by its async context, and ignores a promise that comes from elsewhere or late. */
class Host {
  readonly #promises = new AsyncLocalStorage<Promise<void>[]>();
  readonly settings = { afterCommit: (work: Promise<void>) => this.#promises.getStore()?.push(work) };

  /** Resolves with the response. `ended` resolves when the host would stop the process. */
  async serve(handle: () => Promise<unknown>) {
    const promises: Promise<void>[] = [];
    await this.#promises.run(promises, handle);
    const request = { promises, hasEnded: false, ended: Promise.all(promises) };
    void request.ended.then(() => request.hasEnded = true);
    return request;
  }
}

type Place = (given: Given, outbox: Outbox, id: number) => Promise<unknown>;

const WAYS: Record<string, Place> = {
  transaction: (given, outbox, id) => given.fire(outbox, order(id)),
  joining: (given, outbox, id) =>
    outbox.joining((join) => given.database.begin((client) => fire(join(client), order(id)))),
  "joining in an open transaction": (given, outbox, id) =>
    given.database.begin((client) => outbox.joining((join) => fire(join(client), order(id)))),
  joinTransaction: (given, outbox, id) =>
    given.database.begin((client) => fire(joinTransaction(outbox, client), order(id))),
};

function inEachWay(title: string, test: (given: Given, place: Place) => Promise<void>): Cases {
  const cases = Object.entries(WAYS).map(([way, place]): [string, Case] => [
    `${title}, with ${way}`,
    (given) => test(given, place),
  ]);
  return Object.fromEntries(cases);
}

/** Holds up the code that calls `pass`, until the test opens it. */
function gate() {
  const [reached, opened] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  return { pass: () => (reached.resolve(), opened.promise), reached: reached.promise, open: opened.resolve };
}

async function assertWaitsFor(
  given: Given,
  request: Awaited<ReturnType<Host["serve"]>>,
  held: ReturnType<typeof gate>,
) {
  await held.reached;
  await given.events(); // time enough for a promise that does not wait
  const hadEnded = request.hasEnded;
  held.open();
  assert.equal(hadEnded, false);
  await request.ended;
}

export const keepAliveCases: Cases = {
  ...inEachWay("the response leaves first, and the host waits for the receivers", async (given, place) => {
    const [host, held, ran] = [new Host(), gate(), [] as string[]];
    const outbox = given.outbox([
      onOrder("mail", held.pass, { eager: true }),
      onOrder("cache", () => void ran.push("cache"), { mode: "on-commit" }),
    ], { settings: host.settings });
    await assertWaitsFor(given, await host.serve(() => place(given, outbox, 1)), held);
    assert.deepEqual(ran, ["cache"]);
    assert.deepEqual(await given.outcomes(), ["mail succeeded 1"]);
  }),

  ...inEachWay("the host waits for events that are fired after the response", async (given, place) => {
    const [host, responded, held] = [new Host(), gate(), gate()];
    let calls = 0;
    const outbox: Outbox = given.outbox([onOrder("mail", async (_, ctx) => {
      await responded.pass();
      if (++calls === 1) await fire(ctx, order(2));
      else await (calls === 2 ? place(given, outbox, 3) : held.pass());
    }, { eager: true })], { settings: host.settings });
    const request = await host.serve(() => place(given, outbox, 1));
    responded.open();
    await assertWaitsFor(given, request, held);
    assert.deepEqual(await given.outcomes(), Array(3).fill("mail succeeded 1"));
  }),

  ...inEachWay("the host waits for the relay's wake-up", async (given, place) => {
    const [host, held] = [new Host(), gate()];
    const storage = given.changed({ wake: held.pass });
    const outbox = given.outbox([onOrder("mail")], { storage, settings: host.settings });
    await assertWaitsFor(given, await host.serve(() => place(given, outbox, 1)), held);
  }),

  "the host waits for the announcement of a fire and of deliverPending": async (given) => {
    for (const handle of [(outbox: Outbox) => given.fire(outbox, order()), deliverPending]) {
      const [host, held] = [new Host(), gate()];
      const storage = given.changed({ announce: () => held.pass().then(() => []) });
      const outbox = given.outbox([onOrder("mail")], { storage, settings: host.settings });
      await assertWaitsFor(given, await host.serve(() => handle(outbox)), held);
    }
  },

  "the host waits until deliverOne has recorded the last success": async (given) => {
    const [host, held] = [new Host(), gate()];
    await given.fire(given.outbox([onOrder("mail")]), order());
    const { id } = await given.row();
    const storage = given.changedQueries(successQueries, { rememberSuccess: held.pass });
    const outbox = given.outbox([onOrder("mail")], { storage, settings: { ...host.settings, keepSettled: false } });
    await assertWaitsFor(given, await host.serve(() => deliverOne(outbox, id)), held);
  },

  "the host does not wait for another request's receiver": async (given) => {
    const [host, held] = [new Host(), gate()];
    let calls = 0;
    const mail = onOrder("mail", () => ++calls === 1 ? held.pass() : undefined, { eager: true });
    const outbox = given.outbox([mail], { settings: host.settings });
    const slow = await host.serve(() => given.fire(outbox, order(1)));
    await held.reached;
    await (await host.serve(() => given.fire(outbox, order(2)))).ended;
    assert.equal(calls, 2);
    await assertWaitsFor(given, slow, held);
  },

  "the host gets no promise from a transaction without events": async (given) => {
    const host = new Host();
    const outbox = given.outbox([onOrder("mail", () => {}, { eager: true })], { settings: host.settings });
    assert.deepEqual((await host.serve(() => outbox.transaction(() => {}))).promises, []);
  },

  "the host's promise resolves after a joined transaction rolls back": async (given) => {
    const host = new Host();
    const outbox = given.outbox([onOrder("mail", () => {}, { eager: true })], { settings: host.settings });
    const request = await host.serve(() =>
      rejection(given.database.begin(async (client) => {
        await fire(joinTransaction(outbox, client), order());
        throw new Error("undo");
      }))
    );
    assert.deepEqual(await request.ended, [undefined]);
    await given.nothing();
  },

  "the host's promise resolves although the receivers fail": async (given) => {
    const host = new Host();
    const fail = () => Promise.reject(new Error("no luck"));
    const receivers = [onOrder("mail", fail, { eager: true }), onOrder("cache", fail, { mode: "on-commit" })];
    const outbox = given.outbox(receivers, { settings: host.settings });
    await (await host.serve(() => given.fire(outbox, order()))).ended;
    assert.deepEqual(await given.outcomes(), ["mail failed 1"]);
  },

  "an attempt that the host freezes stays owed": async (given) => {
    const [host, frozen] = [new Host(), gate()];
    const outbox = given.outbox([onOrder("mail", frozen.pass, { eager: true })], { settings: host.settings });
    const request = await host.serve(() => given.fire(outbox, order()));
    await frozen.reached;
    const counts = await deliverPending(given.outbox([onOrder("mail")]), { now: later({ minutes: 10 }) });
    frozen.open();
    await request.ended;
    assert.deepEqual(counts, { succeeded: 1 });
  },

  "if the host refuses the promise, the call waits and warns once": async (given) => {
    const afterCommit = () => {
      throw new TypeError("Illegal invocation");
    };
    const outbox = given.outbox([onOrder("mail", () => {}, { eager: true })], { settings: { afterCommit } });
    await WAYS.transaction!(given, outbox, 1);
    assert.deepEqual(await given.outcomes(), ["mail succeeded 1"]);
    await WAYS.joining!(given, outbox, 2);
    assert.deepEqual(await given.outcomes(), ["mail succeeded 1", "mail succeeded 1"]);
    assert.equal(given.logs.lines("warning").filter((line) => line.includes("afterCommit")).length, 1);
  },

  "an afterCommit function that rejects is only logged": async (given) => {
    const promises: Promise<void>[] = [];
    const afterCommit = (work: Promise<void>) => (promises.push(work), Promise.reject(new Error("no request")));
    const outbox = given.outbox([onOrder("mail", () => {}, { eager: true })], { settings: { afterCommit } });
    await given.fire(outbox, order());
    await Promise.all(promises);
    assert.deepEqual(await given.outcomes(), ["mail succeeded 1"]);
    assert.match(given.logs.lines("warning").join(), /the setting afterCommit failed/);
  },
};

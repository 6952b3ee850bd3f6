/** What happens to the shop in a year. Each incident has been repaired when its `play` returns. */
import assert from "node:assert/strict";
import { backfill, listDeliveries, pause, replayMessages, requeueDead, resume, retryNow } from "../../../mod.ts";
import { takeTime } from "../../support/wait_for.ts";
import { type Database, REFUSAL, undoneBy } from "./database.ts";
import type { Production } from "./production.ts";
import type { Release, Shop } from "./shop.ts";
import type { Cause, Truth } from "./truth.ts";
import { type Handler, isBad, isDone, type Order, type Probe, TRANSACTIONAL, type Work, type World } from "./world.ts";

/** What an incident works with. The checker watches during `until` and `endure`. */
export interface Stage {
  readonly production: Production;
  readonly world: World;
  readonly database: Database;
  /** Whether `endure` is cut to just over two minutes. */
  readonly isBrief: boolean;
  readonly log: readonly string[];
  /** Places orders, and returns what their receivers owe. */
  place(count: number, details?: Partial<Order>): Promise<Work[]>;
  until(what: string, condition: () => unknown): Promise<void>;
  endure(minutes: number): Promise<void>;
  expectProbe(shop: Shop, probe: Probe, status: number, body: RegExp): Promise<void>;
}

export interface Incident extends Truth {
  readonly needs?: "a server" | "virtual time";
  play(stage: Stage): Promise<void>;
}

const everything = (): boolean => true;
const only = (name: Handler) => ({ handler }: Work): boolean => handler === name;
const isSlow = ({ order, handler }: Work): boolean => order.takesMs?.[handler] !== undefined;
const isTransactional = ({ handler }: Work): boolean => TRANSACTIONAL.includes(handler);
const isStale = (work: Work): boolean => isTransactional(work) && work.order.isStale === true;
const upTo = (reruns: number, applies: (work: Work) => boolean) => (work: Work): number => applies(work) ? reruns : 0;

const POOL_SIZE = 10;
const DEAD: Cause = { log: /is dead/, check: /^(W005|W012) .*dead/ };
const LOCKED: Cause = { log: /\blocked\b/, check: /is locked by/, isShared: true };
const OTHER_RELEASE: Cause = { log: /waiting for another release/, check: /^W009/ };

/** The fault can cut off a transaction, whose handler then runs again. */
const DATABASE_FAULT: Truth = { isDatabaseFault: true, failingProbe: "/readyz", reruns: upTo(1, isTransactional) };
const BROKER_OUTAGE: Truth = {
  stops: only("publish"),
  reruns: upTo(Infinity, only("publish")),
  cause: { log: /is unavailable/, check: /^W008/ },
  findings: ["W007", "W008", "W015"],
};

/** Returns while several kinds of handler are in the middle of an order. */
async function getBusy({ place, until }: Stage): Promise<void> {
  const work = await place(2, { takesMs: { mail: 8000, report: 8000, sync: 8000, publish: 8000, encode: 8000 } });
  await until("the slow handlers to start", () => work.filter(isSlow).every(({ calls }) => calls.length > 0));
}

/** Enough transactions at once to need every connection of a pool. */
async function rush({ place }: Stage): Promise<void> {
  await place(30, { takesMs: { books: 100, billing: 100 } });
}

function outageOf(handler: Handler, minutes: number): Incident["play"] {
  return async ({ world, endure }) => {
    world.down.add(handler);
    await endure(minutes);
    world.down.delete(handler);
  };
}

/** Takes the broker down until the result is disposed, and deploys, so that the new consumer cannot subscribe. */
async function deployWithoutBroker({ production, world, until }: Stage, release: Release): Promise<AsyncDisposable> {
  world.down.add("publish");
  await until("the queue to be empty", () => world.work.filter(only("billing")).every(isDone));
  world.refusesSubscriptions = true;
  await production.deploy(release);
  return undoneBy(() => {
    world.down.delete("publish");
    world.refusesSubscriptions = false;
  });
}

function twoKillsDuring(handler: Handler, orders: number, ms: number): Incident {
  return {
    stops: isSlow,
    cause: { log: /crash/, check: /^W007 .*crash/ },
    findings: ["W007"],
    async play({ production, place, until }) {
      const work = (await place(orders, { takesMs: { [handler]: ms } })).filter(isSlow);
      for (let kills = 0; kills < 2; kills++) {
        await until("the slow work to start", () => work.some(({ calls }) => calls.length > kills));
        await takeTime(ms / 2);
        await production.killAndRestart();
      }
      await until("the slow work to end", () => work.every(isDone));
      const finished = new Set(work.map(({ calls }) => calls.at(-1)));
      if (handler === "report") assert.ok(finished.size <= orders / 2, `The batch became ${finished.size} calls`);
    },
  };
}

export const INCIDENTS: Readonly<Record<string, Incident>> = {
  "rolling deploy": {
    async play(stage) {
      await getBusy(stage);
      await stage.production.deploy();
    },
  },
  "deploy that adds a receiver": {
    stops: only("points"),
    cause: { log: /missed \d+ "orders.placed".*owed backfill/, check: /^R005 .*missed \d+ "orders.placed"/ },
    findings: ["R005"],
    async play({ production, world, log, place, until, endure }) {
      const orders = (): Order[] => world.work.filter(only("mail")).map(({ order }) => order);
      // Deploying just after an order leaves no doubt about which orders came before the new relay.
      const placed = orders().length;
      await until("the next order", () => orders().length > placed);
      const earlier = new Set(orders());
      const oweLaterOrders = (): Work[] =>
        orders().filter((order) => !earlier.has(order)).map((order) => world.owe(order, "points"));
      production.release = { ...production.release, hasPoints: true };
      const oldWorkers = production.workers.splice(0);
      await production.start();
      await Promise.all(oldWorkers.map((shop) => shop.stop()));
      await takeTime(5_000);
      await place(3);
      oweLaterOrders();
      await endure(3);
      await production.deploy();

      const command = /owed backfill \S+ --receiver (\S+) --event (\S+) --since (\S+) --dry-run`/;
      const [, receiver, event, since] = command.exec(log.join("\n")) ?? assert.fail("No command was logged");
      await backfill(production.web.outbox, receiver!, { events: [event!], since: new Date(since!) });
      await until("the missed orders to arrive", () => oweLaterOrders().every(isDone));
      assert.equal(world.work.filter(only("points")).length, orders().length - earlier.size, "An earlier order ran");
    },
  },
  "two killed deploys": twoKillsDuring("mail", 6, 18_000),
  "two killed deploys during a batch": twoKillsDuring("report", 20, 6_000),
  "delivery that crashes its process": {
    needs: "virtual time",
    stops: isBad,
    cause: DEAD,
    findings: ["W005"],
    async play({ production, world, place, until, endure }) {
      const { outbox } = production.web;
      world.hasBug = true;
      await place(1, { crashes: "mail" });
      await until("the delivery to die", async () => {
        if (production.workers.some(({ killedAt }) => killedAt)) await production.killAndRestart();
        return (await listDeliveries(outbox, { statuses: ["dead"] })).deliveries.length > 0;
      });
      await endure(3);
      world.hasBug = false;
      assert.equal((await requeueDead(outbox)).requeued, 1);
    },
  },
  "rollback": {
    stops: ({ order }) => order.customer === "early adopter",
    cause: OTHER_RELEASE,
    findings: ["W009", /^W010 consumer/],
    async play({ production, endure }) {
      const version = production.release.version + 1;
      const withdrawn = await production.start([], { ...production.release, version, reads: version });
      await withdrawn.place(production.orders(3, { customer: "early adopter" }));
      await withdrawn.stop();
      await endure(5);
      await production.deploy(withdrawn.release);
    },
  },
  "publisher deployed before its consumer": {
    stops: only("billing"),
    cause: OTHER_RELEASE,
    findings: ["W009", /^W010 consumer/],
    async play({ production, endure }) {
      const version = production.release.version + 1;
      await production.deploy({ ...production.release, version, reads: version - 1 });
      await endure(5);
      await production.deploy({ ...production.release, version, reads: version });
    },
  },
  "orphan": {
    stops: only("mail"),
    cause: { log: /no (running )?process lists it/, check: /^(W001|W011)/ },
    findings: ["W001", "W011", "R001"],
    async play({ production, isBrief, until, endure }) {
      const { release } = production;
      await production.deploy({ ...release, without: "mail", ...isBrief && { orphanAfter: { minutes: 1 } } });
      const straggler = await production.start([], release);
      await straggler.place(production.orders(3));
      await straggler.stop();
      await endure(18);
      const orphans = async () => (await listDeliveries(production.web.outbox, { statuses: ["orphaned"] })).deliveries;
      await until("the deliveries to be orphaned", async () => (await orphans()).length >= 3);
      await production.deploy(release);
      await until("the orphans to be reopened", async () => (await orphans()).length === 0);
    },
  },
  "task queue without a worker": {
    stops: only("encode"),
    cause: { log: /no task worker/, check: /^W013/ },
    findings: ["W013"],
    async play({ production, endure }) {
      await production.deploy(production.release, ["relay", "consumer"]);
      await endure(5);
      await production.deploy();
    },
  },
  "nested transactions": {
    // The web process cannot fire while its pool is deadlocked.
    failingProbe: "/readyz",
    async play({ production, until }) {
      const { web } = production;
      const read = () => web.outbox.transaction(({ client }) => web.link.execute(client, "select 1"));
      let results: PromiseSettledResult<void>[] | undefined;
      void Promise.allSettled(production.orders(20).map((order) => web.place([order], read))).then((all) =>
        results = all
      );
      await until("every request to be answered", () => results);
      for (const result of results!) {
        if (result.status === "rejected") assert.match(`${result.reason}`, /nested|inside/);
      }
    },
  },

  "added column": {
    reruns: upTo(POOL_SIZE, isTransactional),
    async play(stage) {
      await rush(stage);
      await stage.until("the rush to end", () => stage.world.work.every(isDone));
      await stage.database.query("alter table prices add column currency text");
      await stage.place(3);
    },
  },
  "statement that stays stale": {
    stops: isStale,
    reruns: upTo(Infinity, isStale),
    cause: { log: /prepared before its table changed/, check: /^W014/ },
    findings: ["W014", "W015"],
    async play({ production, world, place, endure }) {
      // An older process may have logged the warning during "added column", and would not repeat it so soon.
      await production.deploy();
      world.hasBug = true;
      await place(1, { isStale: true });
      await endure(5);
      world.hasBug = false;
    },
  },
  "locked history": {
    ...DATABASE_FAULT,
    stops: everything,
    stopsOrders: true,
    cause: LOCKED,
    // A task that was already enqueued stays untaken, because its worker looks the delivery up in the history too.
    findings: ["D007", "D008", "W013", "DatabaseUnreachable"],
    async play(stage) {
      const { production, database, endure } = stage;
      await production.start();
      await getBusy(stage);
      await using _lock = await database.lock(database.tables.history);
      await endure(3);
    },
  },
  "locked inbox": {
    ...DATABASE_FAULT,
    needs: "a server",
    stops: only("billing"),
    cause: LOCKED,
    findings: ["D007", "D008"],
    async play({ production, database, endure }) {
      await production.start();
      await using _lock = await database.lock(database.tables.inbox);
      await endure(3);
    },
  },
  "unlisted login refusal": {
    ...DATABASE_FAULT,
    needs: "a server",
    stops: everything,
    stopsOrders: true,
    cause: { log: /no connection/, check: new RegExp(`${REFUSAL}|no connection`), isShared: true },
    // `check` cannot log in either, and passes on the driver's error.
    findings: ["D007", "DatabaseUnreachable", new RegExp(REFUSAL)],
    async play(stage) {
      await rush(stage);
      using _refusal = stage.database.server!.refuseLogins();
      await stage.endure(3);
    },
  },
  "revoked privilege": {
    ...DATABASE_FAULT,
    needs: "a server",
    stops: everything,
    rejectsTasks: true,
    cause: { log: /may not update/, check: /^P001 .*may not update/, isShared: true },
    // A task that was already enqueued stays in its queue, because taking it is an update too.
    findings: ["P001", "D007", "W013"],
    async play(stage) {
      await getBusy(stage);
      await using _revoked = await stage.database.server!.revokeUpdates();
      await stage.endure(3);
      const relay = stage.production.workers.find(({ roles }) => roles.includes("relay"))!;
      await stage.expectProbe(relay, "/readyz", 503, /may not update/);
      await stage.expectProbe(stage.production.web, "/readyz", 200, /ready/);
    },
  },
  "database restart": {
    ...DATABASE_FAULT,
    needs: "a server",
    stops: everything,
    stopsOrders: true,
    findings: ["D007"],
    async play(stage) {
      await getBusy(stage);
      await using _stopped = await stage.database.server!.stop();
      await takeTime(15_000);
      await stage.expectProbe(stage.production.web, "/readyz", 503, /database/);
    },
  },
  "relay before its database": {
    ...DATABASE_FAULT,
    needs: "a server",
    stops: everything,
    stopsOrders: true,
    cause: { log: /no connection to the database/, check: /no connection to the database/, isShared: true },
    findings: ["DatabaseUnreachable"],
    async play({ production, database, place, endure, expectProbe }) {
      await production.deploy(production.release, ["tasks"]);
      await place(3);
      await using _stopped = await database.server!.stop();
      const worker = await production.start();
      await endure(3);
      await expectProbe(worker, "/readyz", 503, /waiting for the database/);
    },
  },

  "partner outage": {
    stops: only("crm"),
    reruns: upTo(Infinity, only("crm")),
    cause: { log: /circuit breaker .*is open/, check: /^W008 .*circuit breaker open/ },
    findings: ["W007", "W008", "W015"],
    play: outageOf("crm", 60),
  },
  "partner that quotes a stale statement": {
    stops: isBad,
    cause: DEAD,
    findings: ["W005", "W012"],
    async play({ production, world, place, endure }) {
      const error = "The partner answered 500: cached plan must not change result type";
      world.hasBug = true;
      for (const fails of ["mail", "books", "encode", "billing"] as const) await place(1, { fails, error });
      await endure(3);
      world.hasBug = false;
      assert.equal((await requeueDead(production.web.outbox)).requeued, 3);
      assert.equal(await replayMessages(production.web.outbox, { consumers: ["billing"] }), 1);
    },
  },
  "broker outage": { ...BROKER_OUTAGE, play: outageOf("publish", 5) },
  "consumer that restarts until its broker is up": {
    ...BROKER_OUTAGE,
    async play(stage) {
      const { production, expectProbe, endure } = stage;
      await using _outage = await deployWithoutBroker(stage, { ...production.release, withoutBroker: "restart" });
      await endure(3);
      await expectProbe(production.workers[0]!, "/readyz", 200, /warnings.*billing.*broker/);
    },
  },
  "consumer that stays ended": {
    ...BROKER_OUTAGE,
    failingProbe: "/livez",
    async play(stage) {
      const { production, production: { release }, endure, expectProbe } = stage;
      {
        await using _outage = await deployWithoutBroker(stage, { ...release, withoutBroker: "give up" });
        await endure(3);
        await expectProbe(production.workers[0]!, "/livez", 503, /billing.*ended/);
        await expectProbe(production.workers[0]!, "/readyz", 200, /warnings.*billing.*broker/);
      }
      await production.deploy(release);
    },
  },
  "hung target": {
    stops: only("hooks a"),
    cause: { log: /slot/, check: /^W007 .*slot/ },
    findings: ["W007"],
    async play({ world, place, endure }) {
      world.hung.add("hooks a");
      await place(12);
      await endure(3);
      world.hung.delete("hooks a");
    },
  },
  "bad event behind a circuit breaker": {
    stops: isBad,
    reruns: upTo(Infinity, isBad),
    cause: DEAD,
    findings: ["W005"],
    async play({ production, world, place, endure }) {
      world.hasBug = true;
      await place(1, { fails: "crm" });
      await place(99);
      await endure(5);
      world.hasBug = false;
      await requeueDead(production.web.outbox, { receivers: ["crm"] });
      await retryNow(production.web.outbox, { receivers: ["crm"] });
    },
  },
  "blocked key": {
    stops: ({ handler, order }) => handler === "sync" && order.customer === "abroad",
    cause: { log: /blocks its ordering key/, check: /^W010/ },
    findings: ["W005", "W010"],
    async play({ production, world, place, endure }) {
      world.hasBug = true;
      await place(1, { customer: "abroad", fails: "sync" });
      await place(2, { customer: "abroad" });
      await endure(3);
      world.hasBug = false;
      assert.equal((await requeueDead(production.web.outbox)).requeued, 1);
    },
  },
  "dead message": {
    stops: isBad,
    cause: DEAD,
    findings: ["W012"],
    async play({ production, world, place, endure }) {
      world.hasBug = true;
      await place(1, { fails: "billing" });
      await endure(3);
      world.hasBug = false;
      assert.equal(await replayMessages(production.web.outbox, { consumers: ["billing"] }), 1);
    },
  },
  "forgotten pause": {
    stops: only("mail"),
    cause: { log: /is paused/, check: /^W004/ },
    findings: ["W004"],
    async play({ production, endure }) {
      await pause(production.web.outbox, { receiver: "mail" });
      await production.deploy();
      await endure(5);
      await resume(production.web.outbox, { receiver: "mail" });
    },
  },
};

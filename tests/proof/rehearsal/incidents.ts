/** What happens to the shop in a year. Each incident has been repaired when its `play` returns. */
import assert from "node:assert/strict";
import { listDeliveries, pause, replayEvents, replayMessages, requeueDead, resume, retryNow } from "../../../mod.ts";
import { takeTime } from "../../support/wait_for.ts";
import type { Truth } from "./checker.ts";
import { type Database, REFUSAL } from "./database.ts";
import type { Production } from "./production.ts";
import { type Handler, isBad, isDone, type Order, type Work, type World } from "./world.ts";

/** What an incident works with. The checker watches during `until` and `endure`. */
export interface Stage {
  readonly production: Production;
  readonly world: World;
  readonly database: Database;
  /** Whether `endure` is cut to just over two minutes. */
  readonly isBrief: boolean;
  /** Places orders, and returns what their receivers owe. */
  place(count: number, details?: Partial<Order>): Promise<Work[]>;
  until(what: string, condition: () => unknown): Promise<void>;
  endure(minutes: number): Promise<void>;
}

export interface Incident extends Truth {
  readonly needs?: "a server" | "virtual time";
  play(stage: Stage): Promise<void>;
}

const everything = (): boolean => true;
const only = (name: Handler) => ({ handler }: Work): boolean => handler === name;
const isSlow = ({ order, handler }: Work): boolean => order.takesMs?.[handler] !== undefined;
const UNREACHABLE = /unreachable|cannot reach|connection (lost|refused|closed)/i;
const LOCKED = /\block(ed|s)?\b/i;

/** Returns while several kinds of handler are in the middle of an order. */
async function getBusy({ place, until }: Stage): Promise<void> {
  const work = await place(2, { takesMs: { mail: 8000, report: 8000, sync: 8000, publish: 8000, encode: 8000 } });
  await until("the slow handlers to start", () => work.filter(isSlow).every(({ calls }) => calls.length > 0));
}

/** Enough transactions at once to need every connection of a pool. */
async function rush({ place }: Stage): Promise<void> {
  await place(30, { takesMs: { books: 100, billing: 100 } });
}

function outageOf(handler: Handler, minutes: number, cause: RegExp): Incident {
  return {
    stops: only(handler),
    cause,
    async play({ world, endure }) {
      world.down.add(handler);
      await endure(minutes);
      world.down.delete(handler);
    },
  };
}

function twoKillsDuring(handler: Handler, orders: number, ms: number): Incident {
  return {
    stops: isSlow,
    cause: /crash|lapse/,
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
  "two killed deploys": twoKillsDuring("mail", 6, 18_000),
  "two killed deploys during a batch": twoKillsDuring("report", 20, 6_000),
  "delivery that crashes its process": {
    needs: "virtual time",
    stops: isBad,
    cause: /crash|lapse|mail.*dead|dead.*mail/,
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
    cause: /newer|version/,
    async play({ production, endure }) {
      const version = production.release.version + 1;
      const withdrawn = await production.start([], { version, reads: version });
      await withdrawn.place(production.orders(3, { customer: "early adopter" }));
      await withdrawn.stop();
      await endure(5);
      await production.deploy(withdrawn.release);
    },
  },
  "publisher deployed before its consumer": {
    stops: only("billing"),
    cause: /newer|version/,
    async play({ production, endure }) {
      const version = production.release.version + 1;
      await production.deploy({ version, reads: version - 1 });
      await endure(5);
      await production.deploy({ version, reads: version });
    },
  },
  "orphan": {
    stops: only("mail"),
    cause: /mail.*(orphan|list)|(orphan|list).*mail/,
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
      await replayEvents(production.web.outbox, (await orphans()).map(({ eventId }) => eventId), {
        receivers: ["mail"],
      });
    },
  },
  "task queue without a worker": {
    stops: only("encode"),
    cause: /encode.*(task|queue)|(task|queue).*encode/,
    async play({ production, endure }) {
      await production.deploy(production.release, ["relay", "consumer"]);
      await endure(5);
      await production.deploy();
    },
  },
  "nested transactions": {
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
    async play(stage) {
      await rush(stage);
      await stage.until("the rush to end", () => stage.world.work.every(isDone));
      await stage.database.query("alter table prices add column currency text");
      await stage.place(3);
    },
  },
  "locked history": {
    stops: everything,
    stopsOrders: true,
    cause: LOCKED,
    async play(stage) {
      const { production, database, endure } = stage;
      await production.start();
      await getBusy(stage);
      await using _lock = await database.lock(database.tables.history);
      await endure(3);
    },
  },
  "locked inbox": {
    needs: "a server",
    stops: only("billing"),
    cause: LOCKED,
    async play({ production, database, endure }) {
      await production.start();
      await using _lock = await database.lock(database.tables.inbox);
      await endure(3);
    },
  },
  "unlisted login refusal": {
    needs: "a server",
    stops: everything,
    stopsOrders: true,
    cause: new RegExp(`${REFUSAL}|refused|login|no connection|(cannot|could not|failed to) connect`),
    async play(stage) {
      await rush(stage);
      using _refusal = stage.database.server!.refuseLogins();
      await stage.endure(3);
    },
  },
  "revoked privilege": {
    needs: "a server",
    stops: everything,
    rejectsTasks: true,
    cause: /privilege|denied|may not update/i,
    async play(stage) {
      await getBusy(stage);
      await using _revoked = await stage.database.server!.revokeUpdates();
      await stage.endure(3);
    },
  },
  "database restart": {
    needs: "a server",
    stops: everything,
    stopsOrders: true,
    async play(stage) {
      await getBusy(stage);
      await using _stopped = await stage.database.server!.stop();
      await takeTime(15_000);
    },
  },
  "relay before its database": {
    needs: "a server",
    stops: everything,
    stopsOrders: true,
    cause: UNREACHABLE,
    async play({ production, database, place, endure }) {
      await production.deploy(production.release, ["tasks"]);
      await place(3);
      await using _stopped = await database.server!.stop();
      await production.start();
      await endure(3);
    },
  },

  "partner outage": outageOf("crm", 60, /crm.*circuit|circuit.*crm/),
  "broker outage": outageOf("publish", 5, /publish.*unavailable|unavailable.*publish/i),
  "hung target": {
    stops: only("hooks a"),
    cause: /hooks.*slot/,
    async play({ world, place, endure }) {
      world.hung.add("hooks a");
      await place(12);
      await endure(3);
      world.hung.delete("hooks a");
    },
  },
  "bad event behind a circuit breaker": {
    stops: isBad,
    cause: /crm.*dead|dead.*crm/,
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
    cause: /sync.*block|block.*sync/,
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
    cause: /billing.*dead|dead.*billing/,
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
    cause: /mail.*pause|pause.*mail/,
    async play({ production, endure }) {
      await pause(production.web.outbox, { receiver: "mail" });
      await production.deploy();
      await endure(5);
      await resume(production.web.outbox, { receiver: "mail" });
    },
  },
};

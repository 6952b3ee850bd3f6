import assert from "node:assert/strict";
import {
  anyEvent,
  cancelDeliveries,
  checkOutbox,
  type CreateOutboxOptions,
  deliverPending,
  dismissDeliveries,
  event,
  type EventInstance,
  type Finding,
  type Outbox,
  PermanentFailure,
  pruneEvents,
  type PruneEventsOptions,
  type Receiver,
  receiver,
  requeueDead,
  retryNow,
  unblockKey,
} from "../../../../mod.ts";
import { runOnce } from "../../../../src/relay/run_once.ts";
import { backgroundWork } from "../../../support/relay.ts";
import { clocked, living } from "../clocked.ts";
import { type Cases, type Given, later } from "../given.ts";

const Paid = event<null>("invoice.paid");
const Placed = event<null>("order.placed");
const Created = event<null>("user.created");
const Retired = event<null>("invoice.drafted");

const on = (events: typeof Paid | typeof Paid[], key: string): Receiver =>
  receiver(events as typeof Paid, key, () => {});

/** Options for an application. Without a name or a retention, it has the default. */
function app(name: string | undefined, days?: number): Partial<CreateOutboxOptions> {
  return { ...name && { app: name }, ...days && { settings: { retention: { days } } } };
}

/** Starts a process that fires these events and delivers them. */
async function ran(given: Given, receivers: Receiver[], options: object, ...events: EventInstance[]): Promise<Outbox> {
  const outbox = given.outbox(receivers, options);
  await given.fire(outbox, ...events);
  await deliverPending(outbox);
  await backgroundWork(outbox);
  return outbox;
}

/** Starts a process that only fires. */
async function fired(given: Given, outbox: Outbox, ...events: EventInstance[]): Promise<void> {
  await given.fire(outbox, ...events);
  await backgroundWork(outbox);
}

/** Prunes some days from now, and returns the names of the events that remain. */
async function leftAfter(given: Given, outbox: Outbox, days: number, options: PruneEventsOptions = {}) {
  const now = later({ hours: 24 * days });
  const counted = await pruneEvents(outbox, { ...options, now, dryRun: true });
  assert.deepEqual(await pruneEvents(outbox, { ...options, now }), counted, "A dry run counts what a prune deletes");
  return (await given.events()).map(({ name }) => name).sort();
}

async function clashes(outbox: Outbox): Promise<string[]> {
  return (await checkOutbox(outbox)).filter(({ id }) => id === "R003").map(({ level, what }) => `${level}: ${what}`);
}

/** What a check says about kept events, some days from now. */
async function keptFindings(outbox: Outbox, days: number): Promise<Finding[]> {
  return (await checkOutbox(outbox, { now: later({ hours: 24 * days }) })).filter(({ id }) => id === "R004");
}

/** Follows a hint that says to delete an application's rows. */
async function forget({ database }: Given, { hint }: Finding): Promise<void> {
  const [, name, tables] = hint.match(/delete the rows of app "(\w+)" from the tables? ([\w ]+)/)!;
  for (const table of ["declarations", "receivers"] as const) {
    if (tables!.includes(table)) await database.query(`delete from ${database.table(table)} where app = '${name}'`);
  }
}

/** An ordered receiver's first delivery is dead, and a process that lacks the receiver is returned. */
async function deadInOrder(given: Given, onDead: "block" | "continue") {
  const Moved = event<null>("account.moved", { key: () => "account-1" });
  const mail = receiver(Moved, "mail", () => {});
  const ledger = receiver(Moved, "ledger", () => {
    throw new PermanentFailure("needs a person");
  }, { ordered: true, onDead });
  const full = await ran(given, [mail, ledger], {}, Moved(null));
  const lacking = await ran(given, [mail], app(undefined, 90));
  return { full, lacking };
}

/** Cases in which two workers of one application declare different events, which "shop" declares too. */
function workerCases(name: string | undefined, role: "fire" | "deliver"): Cases {
  const workers = `${name ? "named" : "unnamed"} workers that ${role}`;
  async function start(given: Given, own: typeof Paid, days: number): Promise<void> {
    // The common receiver gives unnamed workers the same row.
    const worker = given.outbox([on(Retired, "audit"), on(own, `book.${own.name}`)], app(name, days));
    await (role === "fire" ? given.fire(worker, Retired(null)) : deliverPending(worker));
    await backgroundWork(worker);
  }
  async function keptByShop(given: Given, days: number): Promise<string[]> {
    const events = [Paid, Placed, Created];
    const shop = await ran(given, [on(events, "mail")], app("shop", 30), ...events.map((create) => create(null)));
    return [...new Set(await leftAfter(given, shop, days))].filter((event) => event !== Retired.name);
  }
  return {
    [`${workers} keep the events of both, until a release lowers the retention`]: async (given) => {
      for (const own of [Paid, Placed]) await start(given, own, 3650);
      assert.deepEqual(await keptByShop(given, 3649), ["invoice.paid", "order.placed"]);
      await start(given, Created, 50);
      assert.deepEqual(await keptByShop(given, 49), ["invoice.paid", "order.placed", "user.created"]);
      assert.deepEqual(await keptByShop(given, 51), []);
    },

    [`${workers} at the same moment keep the events of both`]: async (given) => {
      await Promise.all([Paid, Placed].map((own) => start(given, own, 3650)));
      assert.deepEqual(await keptByShop(given, 3649), ["invoice.paid", "order.placed"]);
    },
  };
}

export const sharedTableCases: Cases = {
  ...workerCases("billing", "fire"),
  ...workerCases("billing", "deliver"),
  ...workerCases(undefined, "fire"),
  ...workerCases(undefined, "deliver"),

  "workers that have turned pruning off keep the events of both": async (given) => {
    const billing = { app: "billing", settings: { prune: false } };
    await ran(given, [on(Paid, "ledger")], billing, Paid(null));
    await ran(given, [on(Created, "account")], billing, Created(null));
    const shop = await ran(given, [on(Placed, "receipt")], app("shop"), Placed(null));
    assert.deepEqual(await leftAfter(given, shop, 10_000), ["invoice.paid", "user.created"]);
  },

  "a receiver in common with one worker does not make another worker's events ours": async (given) => {
    await ran(given, [on(Paid, "ledger")], app("billing"), Paid(null));
    await ran(given, [on(Created, "email")], app("billing"), Created(null));
    const shop = await ran(given, [on(Created, "email")], app("shop", 1));
    assert.deepEqual(await leftAfter(given, shop, 89), ["invoice.paid"]);
  },

  "an event that a web process and its worker have both retired keeps the longer retention": async (given) => {
    const [before, after] = [[on([Paid, Retired], "ledger")], [on(Paid, "ledger")]];
    await fired(given, given.outbox(before, app("web")), Retired(null));
    await ran(given, before, app("worker", 1));
    await fired(given, given.outbox(after, app("web")), Paid(null));
    const worker = await ran(given, after, app("worker", 1));
    assert.deepEqual(await leftAfter(given, worker, 2), ["invoice.drafted"]);
    await fired(given, given.outbox(after, app("web", 1)), Paid(null));
    assert.deepEqual(await leftAfter(given, worker, 2), ["invoice.paid"]);
  },

  "a profile without rows for its events, as release 0.6.0 writes it, keeps them": async (given) => {
    await ran(given, [on(Paid, "ledger")], app("billing", 3650), Paid(null));
    await given.database.query(`delete from ${given.database.table("declarations")} where kind like 'event%'`);
    assert.deepEqual(await leftAfter(given, given.outbox([on(Paid, "mail")], app("shop")), 200), ["invoice.paid"]);
  },

  "releases add no declarations, except for new events": async (given) => {
    for (const [index, events] of [[Paid], [Placed], [Paid, Placed]].entries()) {
      await ran(given, [on(events, `ledger${index}`)], { ...app("billing", index + 1), release: `v${index}` });
    }
    const rows = await given.database.query(
      `select name from ${given.database.table("declarations")} where kind like '%delivers%' order by name`,
    );
    assert.deepEqual(rows.map(({ name }) => name), ["(test)", "invoice.paid", "order.placed"]);
  },

  "each application's events keep its own retention": async (given) => {
    await ran(given, [on(Paid, "ledger")], app("billing", 3650), Paid(null));
    await ran(given, [on(Created, "welcome")], app("accounts"), Created(null));
    const shop = await ran(given, [on(Placed, "receipt")], app("shop", 1), Placed(null));
    assert.deepEqual(await leftAfter(given, shop, 2), ["invoice.paid", "user.created"]);
    assert.ok((await leftAfter(given, shop, 3649, { olderThan: { seconds: 1 } })).includes("invoice.paid"));
    assert.deepEqual(await leftAfter(given, shop, 3651), []);
    assert.equal(given.logs.problems().length, 1);
    assert.match(given.logs.problems()[0]!, /invoice\.paid outlive .* app billing .* its own schema/);
  },

  "an application with the longer retention prunes its events, and logs nothing": async (given) => {
    const billing = await ran(given, [on(Paid, "ledger")], app("billing", 100), Paid(null));
    await ran(given, [on(Placed, "receipt")], app("shop", 1), Placed(null));
    assert.deepEqual(await leftAfter(given, billing, 101), []);
    assert.deepEqual(given.logs.problems(), []);
  },

  "a relay's prune keeps another application's events": async (given) => {
    await ran(given, [on(Paid, "ledger")], app("billing", 3650), Paid(null));
    const { outbox, clock } = clocked(given, [on(Placed, "receipt")], app("shop", 1));
    await given.fire(outbox, Placed(null));
    clock.advance({ days: 400 });
    const { upkeep } = await runOnce(outbox, { deadlineMs: 600_000, concurrency: 1, signal: undefined });
    await backgroundWork(outbox);
    assert.deepEqual([upkeep.pruned, (await given.events()).map(({ name }) => name)], [1, ["invoice.paid"]]);
  },

  "an unnamed application keeps its retention against another with different receivers": async (given) => {
    await ran(given, [on(Paid, "ledger")], app(undefined, 3650), Paid(null));
    const shop = await ran(given, [on(Placed, "receipt")], {}, Placed(null));
    assert.deepEqual(await leftAfter(given, shop, 200), ["invoice.paid"]);
  },

  "unnamed applications with a receiver of the same name are told apart by its events": async (given) => {
    await ran(given, [on(Paid, "email")], app(undefined, 90), Paid(null));
    const shop = await ran(given, [on(Placed, "email")], app(undefined, 1), Placed(null));
    assert.deepEqual(await leftAfter(given, shop, 89), ["invoice.paid"]);
    assert.match(
      (await clashes(shop)).join(),
      /^info: receiver "email" is delivered by several applications or releases named "app"/,
    );
  },

  "one receiver in common does not make two applications one": async (given) => {
    await ran(given, [on(Created, "email"), on(Paid, "ledger")], app("billing"), Created(null));
    const shop = await ran(given, [on(Created, "email"), on(Placed, "receipt")], app("shop"));
    assert.deepEqual(await leftAfter(given, shop, 89, { olderThan: { days: 1 } }), ["user.created"]);
  },

  "an application that takes a name keeps the retention that it had set, until that is forgotten": async (given) => {
    await ran(given, [on(Paid, "ledger")], app(undefined, 365), Paid(null));
    const billing = given.outbox([on(Paid, "ledger")], app("billing", 30));
    assert.deepEqual(await leftAfter(given, billing, 31), ["invoice.paid"]);
    await forget(given, (await keptFindings(billing, 31))[0]!);
    assert.deepEqual(await leftAfter(given, billing, 31), []);
  },

  "a named application is not taken for the successor of an unnamed one that does more": async (given) => {
    await ran(given, [on(Paid, "email"), on(Paid, "ledger")], app(undefined, 3650), Paid(null));
    for (const days of [undefined, 1]) {
      const mailer = given.outbox([on(Paid, "email")], app("mailer", days));
      assert.deepEqual(await leftAfter(given, mailer, 91), ["invoice.paid"]);
    }
  },

  "the warning about an unnamed application's earlier release has a remedy that works": async (given) => {
    await ran(given, [on(Retired, "drafts")], app(undefined, 365), Retired(null));
    const outbox = await ran(given, [on(Paid, "ledger")], app(undefined, 30), Paid(null));
    assert.deepEqual(await leftAfter(given, outbox, 31), ["invoice.drafted"]);
    assert.match(given.logs.problems().join(), /earlier release of this one, delete the rows of app app from/);
    await given.database.query(`delete from ${given.database.table("declarations")} where app = 'app'`);
    assert.deepEqual(await leftAfter(given, outbox, 31), []);
  },

  ...Object.fromEntries(["billing", undefined].map((name) => [
    `${
      name ? "a named" : "an unnamed"
    } application that has turned pruning off keeps its events until it sets a retention`,
    async (given: Given) => {
      const receivers = [on(Paid, "ledger")];
      await ran(given, receivers, { ...app(name), settings: { prune: false } }, Paid(null));
      const shop = await ran(given, [on(Placed, "receipt")], app("shop"), Placed(null));
      assert.deepEqual(await leftAfter(given, shop, 10_000), ["invoice.paid"]);
      await ran(given, receivers, { ...app(name), settings: { prune: false, retention: { days: 100 } } }, Paid(null));
      assert.deepEqual(await leftAfter(given, shop, 101), []);
    },
  ])),

  "a process that has turned pruning off leaves it to the application's other processes": async (given) => {
    const receivers = [on(Paid, "ledger"), on(Placed, "receipt")];
    await ran(given, receivers, { app: "web", settings: { prune: false } }, Paid(null), Placed(null));
    assert.deepEqual(await leftAfter(given, given.outbox(receivers.slice(1), app("worker")), 91), []);
    assert.deepEqual(given.logs.problems(), []);
  },

  "an unnamed application keeps its events from another unnamed one if it has turned pruning off": async (given) => {
    await ran(given, [on(Paid, "ledger")], { settings: { prune: false } }, Paid(null));
    assert.deepEqual(await leftAfter(given, given.outbox([on(Placed, "receipt")]), 91), ["invoice.paid"]);
  },

  "an unnamed application keeps the default retention against another unnamed one's": async (given) => {
    await ran(given, [on(Paid, "ledger")], {}, Paid(null));
    const shop = await ran(given, [on(Placed, "receipt")], app(undefined, 1), Placed(null));
    assert.deepEqual(await leftAfter(given, shop, 89), ["invoice.paid"]);
    assert.deepEqual(await leftAfter(given, shop, 91), []);
  },

  "workers that divide a web process's receivers keep their events from each other's olderThan": async (given) => {
    const [email, ledger] = [on(Paid, "email"), on(Paid, "ledger")];
    const web = given.outbox([email, ledger], app("web", 90));
    await fired(given, web, Paid(null));
    await ran(given, [email], app("mailer", 90));
    const booker = await ran(given, [ledger], app("booker", 90));
    assert.deepEqual(await leftAfter(given, booker, 31, { olderThan: { days: 30 } }), ["invoice.paid"]);
    assert.deepEqual(await leftAfter(given, web, 31, { olderThan: { days: 30 } }), []);
  },

  "services that were split from one application keep their own retentions": async (given) => {
    const [email, ledger] = [on(Paid, "email"), on(Paid, "ledger")];
    await ran(given, [email, ledger], app("monolith"));
    await ran(given, [ledger], app("billing"), Paid(null));
    assert.deepEqual(await leftAfter(given, given.outbox([email], app("shop", 1)), 89), ["invoice.paid"]);
  },

  "a named cleanup job's olderThan applies unless the tables hold several applications": async (given) => {
    const cleanUp = () => leftAfter(given, given.outbox([], app("cleanup")), 31, { olderThan: { days: 30 } });
    await ran(given, [on(Placed, "receipt")], app("shop"), Placed(null));
    assert.deepEqual(await cleanUp(), []);
    await ran(given, [on(Paid, "ledger")], app("billing", 3650), Paid(null));
    assert.deepEqual(await cleanUp(), ["invoice.paid"]);
  },

  "olderThan without an application is refused if the tables hold several": async (given) => {
    const cleanUp = () => leftAfter(given, given.outbox([]), 31, { olderThan: { days: 30 } });
    await ran(given, [on(Placed, "receipt")], app("shop", 365), Placed(null));
    await fired(given, given.outbox([], { ...app("web", 365), events: [Placed] }), Placed(null));
    await ran(given, [on(Placed, "receipt")], app("shop", 365));
    assert.deepEqual(await cleanUp(), []);
    await fired(given, given.outbox([], { ...app("audit", 3650), events: [Created] }), Created(null));
    await assert.rejects(cleanUp(), /Cannot prune events: several applications use these tables; use one/);
    assert.equal((await given.events()).length, 1);
  },

  "a job without events prunes for an application that has turned pruning off": async (given) => {
    for (const name of [undefined, "billing"]) {
      await ran(given, [on(Paid, "ledger")], { ...app(name), settings: { prune: false } }, Paid(null));
      assert.deepEqual(await leftAfter(given, given.outbox([]), 91), []);
    }
    assert.deepEqual(given.logs.problems(), []);
  },

  "a web process that once delivered does not hold up a lower retention": async (given) => {
    const receivers = [on(Paid, "ledger")];
    await ran(given, receivers, app("web", 365), Paid(null));
    await fired(given, given.outbox(receivers, app("web", 30)), Paid(null));
    assert.deepEqual(await leftAfter(given, await ran(given, receivers, app("worker", 30)), 31), []);
  },

  "an application without receivers keeps its events": async (given) => {
    await fired(given, given.outbox([], { ...app("audit", 3650), events: [Paid] }), Paid(null));
    assert.deepEqual(await leftAfter(given, given.outbox([on(Placed, "receipt")]), 200), ["invoice.paid"]);
  },

  "an event that two applications declare keeps the longer retention": async (given) => {
    await ran(given, [on(Created, "ledger")], app("billing"), Created(null));
    const shop = await ran(given, [on(Created, "welcome")], app("shop", 1));
    assert.deepEqual(await leftAfter(given, shop, 89), ["user.created"]);
    assert.deepEqual(await leftAfter(given, shop, 91), []);
  },

  "events that another application no longer declares keep its retention": async (given) => {
    await ran(given, [on([Paid, Retired], "ledger")], app("billing", 3650), Retired(null));
    const billing = await ran(given, [on(Paid, "ledger")], app("billing", 3650), Paid(null));
    const shop = given.outbox([on(Placed, "receipt")], app("shop"));
    assert.deepEqual(await leftAfter(given, shop, 200), ["invoice.drafted", "invoice.paid"]);
    assert.deepEqual(await leftAfter(given, billing, 3651), []);
  },

  "an outbox without events is not taken for a part of another application": async (given) => {
    await ran(given, [on([Paid, Retired], "ledger")], app("billing"), Retired(null));
    await ran(given, [on(Paid, "ledger")], app("billing"), Paid(null));
    assert.deepEqual(await leftAfter(given, given.outbox([], app("shop", 1)), 89), ["invoice.drafted", "invoice.paid"]);
  },

  "a receiver of the same name does not make another application's events ours": async (given) => {
    await ran(given, [on([Created, Paid], "email")], app("billing"), Paid(null));
    const shop = await ran(given, [on(Created, "email")], app("shop", 1));
    assert.deepEqual(await leftAfter(given, shop, 89), ["invoice.paid"]);
  },

  "a web process at the defaults does not replace the retention of its worker": async (given) => {
    await ran(given, [on(Paid, "ledger")], app("billing", 3650), Paid(null));
    await fired(given, given.outbox([on(Paid, "ledger")], app("billing")), Paid(null));
    assert.equal((await leftAfter(given, given.outbox([on(Placed, "receipt")], app("shop")), 200)).length, 2);
  },

  "the events of an application that has declared nothing are kept": async (given) => {
    await ran(given, [on(Paid, "ledger")], app("billing"), Paid(null));
    await given.database.query(`delete from ${given.database.table("declarations")}`); // as with release 0.5.0
    const shop = await ran(given, [on(Placed, "receipt")], app("shop"), Placed(null));
    assert.deepEqual(await leftAfter(given, shop, 10_000), ["invoice.paid"]);
  },

  "deleting an application's announcements ends its retention": async (given) => {
    await ran(given, [on(Paid, "ledger")], app("billing", 3650), Paid(null));
    await given.database.query(`delete from ${given.database.table("receivers")} where app = 'billing'`);
    assert.deepEqual(await leftAfter(given, given.outbox([on(Placed, "receipt")], app("shop")), 91), []);
  },

  ...Object.fromEntries(["billing", undefined].map((name) => [
    `lowering the retention of ${name ? "a named" : "an unnamed"} application applies to its retired events too`,
    async (given: Given) => {
      await ran(given, [on(Retired, "drafts"), on(Paid, "ledger")], app(name, 3650), Paid(null), Retired(null));
      assert.deepEqual(await leftAfter(given, given.outbox([on(Paid, "ledger")], app(name, 1)), 2), []);
      assert.deepEqual(given.logs.problems(), []);
    },
  ])),

  "a worker's retention applies although its web process has another name": async (given) => {
    const receivers = [on(Paid, "ledger")];
    await ran(given, [on([Paid, Retired], "ledger")], app("worker"), Retired(null));
    await fired(given, given.outbox(receivers, app("web")), Paid(null));
    assert.deepEqual(await leftAfter(given, await ran(given, receivers, app("worker", 1)), 2), []);

    await fired(given, given.outbox(receivers, app("web", 3650)), Paid(null));
    const worker = await ran(given, receivers, app("worker", 3650));
    assert.deepEqual(await leftAfter(given, worker, 2, { olderThan: { days: 1 } }), []);
    assert.deepEqual(given.logs.problems(), []);
  },

  "a worker's lower retention waits until its web process has it too": async (given) => {
    const receivers = [on(Paid, "ledger")];
    await fired(given, given.outbox(receivers, app("web", 3650)), Paid(null));
    const worker = await ran(given, receivers, app("worker", 1));
    assert.deepEqual(await leftAfter(given, worker, 2), ["invoice.paid"]);
    await fired(given, given.outbox(receivers, app("web", 1)), Paid(null));
    await deliverPending(worker);
    assert.deepEqual(await leftAfter(given, worker, 2), []);
  },

  "an outbox without events prunes everything only with olderThan": async (given) => {
    await ran(given, [on(Paid, "ledger")], app("billing", 3650), Paid(null));
    assert.deepEqual(await leftAfter(given, given.outbox([]), 200), ["invoice.paid"]);
    for (const name of ["shop", undefined]) {
      for (const receivers of [[], [receiver(anyEvent, "tail", () => {})]]) {
        assert.deepEqual(await leftAfter(given, given.outbox(receivers, app(name, 1)), 200), ["invoice.paid"]);
      }
    }
    assert.deepEqual(await leftAfter(given, given.outbox([]), 200, { olderThan: { days: 90 } }), []);
  },

  "a process that lacks a receiver keeps the dead delivery that blocks its key": async (given) => {
    const { full, lacking } = await deadInOrder(given, "block");
    assert.deepEqual(await leftAfter(given, lacking, 1000), ["account.moved"]);
    await unblockKey(full, "ledger", "account-1");
    assert.deepEqual(await leftAfter(given, lacking, 1000), []);
  },

  "a removed receiver's dead delivery is pruned if it is known not to block": async (given) => {
    const { lacking } = await deadInOrder(given, "continue");
    assert.deepEqual(await leftAfter(given, lacking, 91), []);
  },

  "a removed receiver's dead delivery is kept if it may block": async (given) => {
    const { lacking } = await deadInOrder(given, "continue");
    await given.database.query(`delete from ${given.database.table("declarations")}`); // as with release 0.5.0
    assert.deepEqual(await leftAfter(given, lacking, 91), ["account.moved"]);
  },

  "a relay does not orphan the deliveries of an application that runs from a scheduler": async (given) => {
    const billing = given.outbox([on(Paid, "ledger")], app("billing"));
    await fired(given, billing, Paid(null));
    const shop = clocked(given, [on(Placed, "receipt")], app("shop"));
    assert.deepEqual(await living(shop, 20), {});
    assert.equal(given.logs.problems().length, 1);
    assert.match(given.logs.problems()[0]!, /deliveries to ledger wait for app billing.* cancel them/);
    const finding = (await checkOutbox(shop.outbox)).find(({ id }) => id === "W001");
    assert.match(finding!.hint, /leave them to app "billing"/);
    assert.deepEqual(await deliverPending(billing), { succeeded: 1 });
  },

  "an unnamed application does not orphan the deliveries of another unnamed one": async (given) => {
    const billing = given.outbox([on(Paid, "ledger")]);
    await fired(given, billing, Paid(null));
    assert.deepEqual(await living(clocked(given, [on(Placed, "receipt")]), 40), {});
    assert.match(given.logs.problems().join("\n"), /^[^\n]*ledger wait for an application without a name[^\n]*$/);
    assert.deepEqual(await deliverPending(billing), { succeeded: 1 });
  },

  "an unnamed application orphans a receiver that it has removed with its event": async (given) => {
    await fired(given, given.outbox([on(Paid, "audit"), on(Placed, "receipt")]), Paid(null));
    assert.deepEqual(await living(clocked(given, [on(Placed, "receipt")]), 20), { orphaned: 1 });
  },

  ...Object.fromEntries([true, false].map((isNamed) => [
    `recovery leaves ${isNamed ? "a named" : "an unnamed"} application's deliveries to it, unless they are named`,
    async (given: Given) => {
      const refusing = (type: typeof Paid, key: string): Receiver =>
        receiver(type, key, () => Promise.reject(new PermanentFailure("refused")));
      const dismissAll = { status: "dead", reason: "not needed" } as const;
      await ran(given, [refusing(Paid, "ledger")], app(isNamed ? "billing" : undefined), Paid(null));
      const withoutModule = given.outbox([]);
      assert.deepEqual(await dismissDeliveries(withoutModule, { ...dismissAll, dryRun: true }), { dismissed: 1 });
      const shop = await ran(given, [refusing(Placed, "receipt")], app(isNamed ? "shop" : undefined), Placed(null));
      const refusal = /several applications use these tables/;
      await assert.rejects(dismissDeliveries(withoutModule, dismissAll), refusal);
      await assert.rejects(requeueDead(withoutModule), refusal);
      await assert.rejects(retryNow(withoutModule), refusal);
      await assert.rejects(pruneEvents(withoutModule, { olderThan: { days: 1 } }), refusal);
      const cancellation = { event: Paid.name, reason: "not needed", dryRun: true };
      await assert.rejects(cancelDeliveries(withoutModule, cancellation), refusal);
      const named = { ...cancellation, receivers: ["ledger"] };
      assert.deepEqual(await cancelDeliveries(withoutModule, named), { cancelled: 1 });

      assert.deepEqual(await requeueDead(shop), { requeued: 1 });
      await deliverPending(shop);
      assert.deepEqual(await dismissDeliveries(shop, dismissAll), { dismissed: 1 });
      assert.deepEqual(await given.outcomes(), ["ledger dead 1", "receipt cancelled 1"]);
      assert.match(given.logs.problems().join(), /did not dismiss deliveries of receiver ledger, which belongs to/);
      assert.deepEqual(await dismissDeliveries(shop, { ...dismissAll, receivers: ["ledger"] }), { dismissed: 1 });
    },
  ])),

  "a cancellation by key leaves another application's deliveries of that key": async (given) => {
    const [Invoiced, Ordered] = ["invoice.sent", "order.sent"].map((name) => event<null>(name, { key: () => "42" }));
    await fired(given, given.outbox([on(Invoiced!, "ledger")]), Invoiced!(null));
    const shop = given.outbox([on(Ordered!, "receipt")]);
    await fired(given, shop, Ordered!(null), Ordered!(null));
    const options = { key: "42", reason: "order withdrawn", limit: 1 };
    assert.deepEqual(await cancelDeliveries(shop, options), { cancelled: 1 });
    assert.deepEqual(await shop.transaction((tx) => cancelDeliveries(tx, options)), { cancelled: 1 });
    assert.deepEqual(await given.outcomes(), ["ledger pending 0", "receipt cancelled 0", "receipt cancelled 0"]);
  },

  "a receiver that one application has dropped stays with another that lists it": async (given) => {
    const shop = clocked(given, [on(Placed, "receipt")], app("shop"));
    await given.storage.announce({
      app: "shop",
      release: "",
      receivers: ["email"],
      now: shop.clock.now()! - 60_000_000n,
    });
    await fired(given, given.outbox([on(Paid, "email")], app("billing")), Paid(null));
    assert.deepEqual(await living(shop, 20), {});
  },

  "a receiver that a web process and its worker have both dropped is orphaned": async (given) => {
    const before = [on(Paid, "ledger"), on(Placed, "gone")];
    await ran(given, before, app("worker"));
    await fired(given, given.outbox(before, app("web")), Placed(null));
    const worker = clocked(given, [on(Paid, "ledger")], app("worker"));
    worker.clock.advance({ minutes: 1 });
    await given.storage.announce({ app: "web", release: "", receivers: ["ledger"], now: worker.clock.now() });
    assert.deepEqual(await living(worker, 20), { orphaned: 1 });
  },

  "an application's former name does not keep a receiver from being orphaned": async (given) => {
    await fired(given, given.outbox([on(Placed, "gone")]), Placed(null));
    const shop = clocked(given, [on(Paid, "ledger")], app("shop"));
    shop.clock.advance({ minutes: 1 });
    await given.storage.announce({ app: "shop", release: "", receivers: ["gone"], now: shop.clock.now() });
    assert.deepEqual(await living(shop, 20), { orphaned: 1 });
  },

  "check names a former name that keeps events, and how to forget it": async (given) => {
    await ran(given, [on(Paid, "mail")], app("shop", 365), Paid(null));
    const store = await ran(given, [on(Paid, "mail")], app("store", 7), Paid(null));
    assert.deepEqual(await keptFindings(store, 6), []);
    assert.equal((await leftAfter(given, store, 8)).length, 2);
    const findings = await keptFindings(store, 8);
    assert.deepEqual(findings, [{
      id: "R004",
      level: "info",
      what: 'app "shop" keeps events such as "invoice.paid" for 365 days, although the retention here is 7 days',
      hint: "No action needed if it needs them. Otherwise set the same retention in both. If that name is no longer " +
        'in use, delete the rows of app "shop" from the tables declarations and receivers',
    }]);
    await forget(given, findings[0]!);
    assert.deepEqual([await keptFindings(store, 8), await leftAfter(given, store, 8)], [[], []]);
  },

  "check names an unnamed earlier release that keeps events": async (given) => {
    await ran(given, [on(Retired, "drafts")], app(undefined, 365), Retired(null));
    const outbox = await ran(given, [on(Paid, "ledger")], app(undefined, 7));
    const [finding] = await keptFindings(outbox, 8);
    assert.match(finding!.what, /^app "app" \(the default name\) keeps events such as "invoice.drafted"/);
    await forget(given, finding!);
    assert.deepEqual(await leftAfter(given, outbox, 8), []);
  },

  "check names an application that keeps events because it has declared nothing": async (given) => {
    await ran(given, [on(Paid, "ledger")], app("import"), Paid(null));
    await given.database.query(`delete from ${given.database.table("declarations")}`); // as with release 0.5.0
    const shop = await ran(given, [on(Placed, "receipt")], app("shop"));
    const [finding] = await keptFindings(shop, 91);
    assert.match(`${finding!.what}. ${finding!.hint}`, /^app "import" .* indefinitely, .* upgrade owed there/);
    await forget(given, finding!);
    assert.deepEqual(await leftAfter(given, shop, 91), []);
  },

  "check tells a cleanup job which application needs its retention": async (given) => {
    const receivers = [on(Paid, "mail")];
    await ran(given, receivers, { app: "shop", settings: { prune: false } }, Paid(null));
    const job = given.outbox([], app("cleanup", 7));
    const [finding] = await keptFindings(job, 8);
    assert.match(`${finding!.what}. ${finding!.hint}`, /^app "shop" .* for 90 days, .* set the same retention/);
    await ran(given, receivers, { app: "shop", settings: { prune: false, retention: { days: 7 } } }, Paid(null));
    assert.deepEqual([await keptFindings(job, 8), await leftAfter(given, job, 8)], [[], []]);
  },

  "deleting a running application's declarations ends the retention of a role that it gave up": async (given) => {
    const receivers = [on(Paid, "mail")];
    await ran(given, receivers, app("shop", 365), Paid(null));
    await ran(given, receivers, app("shop", 7));
    const job = given.outbox([], app("cleanup", 7));
    assert.equal((await keptFindings(job, 8)).length, 1);
    await given.database.query(`delete from ${given.database.table("declarations")} where app = 'shop'`);
    await ran(given, receivers, app("shop", 7));
    assert.deepEqual(await leftAfter(given, job, 8), []);
  },

  "check says how to release an event that another application has dropped": async (given) => {
    await ran(given, [on([Paid, Placed], "ledger")], app("billing", 3650), Paid(null));
    await ran(given, [on(Paid, "ledger")], app("billing", 3650), Paid(null));
    const shop = await ran(given, [on(Placed, "receipt")], app("shop", 7), Placed(null));
    const [finding] = await keptFindings(shop, 8);
    assert.match(finding!.hint, /delete its rows named "order.placed" from the table declarations$/);
    await given.database.query(
      `delete from ${given.database.table("declarations")} where app = 'billing' and name = 'order.placed'`,
    );
    assert.deepEqual(await leftAfter(given, shop, 8), ["invoice.paid", "invoice.paid"]);
  },

  "check finds a former name behind many events of a neighbour": async (given) => {
    const billing = given.outbox([], { ...app("billing", 3650), events: [Paid] });
    await fired(given, billing, ...Array.from({ length: 101 }, () => Paid(null)));
    await ran(given, [on(Placed, "mail")], app("shop", 365), Placed(null));
    const findings = await keptFindings(given.outbox([on(Placed, "mail")], app("store", 7)), 8);
    assert.deepEqual(findings.map(({ what }) => what.split(" keeps")[0]), ['app "billing"', 'app "shop"']);
  },

  "check does not blame another application for an event that is still owed": async (given) => {
    await fired(given, given.outbox([on(Paid, "mail")], app("shop", 365)), Paid(null));
    assert.deepEqual(await keptFindings(given.outbox([on(Paid, "mail")], app("store", 7)), 8), []);
  },

  "check accepts a web process that leaves the retention to its running worker": async (given) => {
    const web = await ran(given, [on(Paid, "ledger")], app("web"), Paid(null));
    const worker = clocked(given, [on(Paid, "ledger")], app("worker", 365));
    worker.clock.advance({ days: 100 });
    await deliverPending(worker.outbox);
    await backgroundWork(worker.outbox);
    assert.deepEqual(await keptFindings(web, 100), []);
    assert.equal((await keptFindings(web, 102)).length, 1);
  },

  "check reports a receiver that two applications deliver": async (given) => {
    const billing = await ran(given, [on(Paid, "email"), on(Paid, "ledger")], app("billing"));
    const shop = await ran(given, [on(Placed, "email")], app("shop"));
    const clash =
      `warning: receiver "email" is delivered by the apps "billing" and "shop", so each runs or kills the other's deliveries`;
    assert.deepEqual([await clashes(billing), await clashes(shop)], [[clash], [clash]]);
    const findings = await checkOutbox(shop, { now: later({ hours: 26 }) });
    assert.deepEqual(findings.filter(({ id }) => id === "R003"), [], "An application that has stopped is forgotten");

    await ran(given, [on(Placed, "shop.email")], app("shop"));
    assert.deepEqual(await clashes(billing), []);
  },

  "check reports a shared receiver before the second application has run": async (given) => {
    await ran(given, [on(Paid, "email")], app("billing"));
    const shop = given.outbox([on(Placed, "email")], app("shop"));
    assert.match((await clashes(shop)).join(), /^warning: receiver "email" .* "billing" and "shop"/);
  },

  "check notes unnamed applications whose shared receiver has an event in common": async (given) => {
    await ran(given, [on([Paid, Created], "email")], {});
    const shop = await ran(given, [on([Placed, Created], "email")], {});
    assert.match((await clashes(shop)).join(), /^info: receiver "email"/);
  },

  "check accepts a release that adds an event, under any name": async (given) => {
    await ran(given, [on(Placed, "email")], {});
    assert.deepEqual(await clashes(given.outbox([on([Paid, Placed], "email")], app("web"))), []);
    assert.deepEqual(await clashes(await ran(given, [on([Paid, Placed], "email")], {})), []);
  },

  "check accepts a web process and its worker with different names": async (given) => {
    const receivers = [on(Paid, "email"), on(Paid, "ledger")];
    const web = given.outbox(receivers, app("web"));
    await fired(given, web, Paid(null));
    const worker = await ran(given, receivers, app("worker"));
    assert.deepEqual([await clashes(web), await clashes(worker)], [[], []]);

    await ran(given, receivers.slice(0, 1), app("mailer"));
    assert.match((await clashes(worker)).join("\n"), /^info: receiver "email" .* "mailer" and "worker"[^\n]*$/);
  },

  "a process that cannot record its declarations warns once, and delivers but does not prune": async (given) => {
    await using database = await given.fresh();
    await database.storage.migrate();
    await database.query(`drop table ${database.table("declarations")}`);
    const outbox = await ran(
      given,
      [on(Paid, "ledger")],
      { ...app("billing", 30), storage: database.storage },
      Paid(null),
    );
    await assert.rejects(pruneEvents(outbox, { now: later({ hours: 24 * 91 }) }), /migrat/);
    assert.deepEqual((await database.storage.findDeliveries({})).map(({ status }) => status), ["succeeded"]);
    assert.equal(given.logs.problems("firing").length, 1);
    assert.match(
      given.logs.problems("firing")[0]!,
      /could not record this application's retention, .* migrate.* grant/,
    );
  },
};

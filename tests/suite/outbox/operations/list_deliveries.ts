import assert from "node:assert/strict";
import {
  cancelDeliveries,
  deadDeliveries,
  deliverPending,
  event,
  listDeliveries,
  type ListDeliveriesOptions,
  type Outbox,
  PermanentFailure,
  type Receiver,
  receiver,
  replayDeliveries,
  retryNow,
  showEvent,
  type Storage,
} from "../../../../mod.ts";
import { coreOf } from "../../../../src/core.ts";
import { deliveryErrors } from "../../../../src/operations/summaries/errors.ts";
import { backendOf } from "../../../../src/storage/contract/backend.ts";
import { byId } from "../../../../src/storage/sql/claimed.ts";
import { fingerprintOf } from "../../../../src/operations/shared/fingerprint.ts";
import { LISTED_STATUSES, type ListedStatus, matchingIds } from "../../../../src/operations/inspect/list_deliveries.ts";
import { type Cases, type Given, later, upTo } from "../given.ts";
import { failing, onOrder, order } from "../samples.ts";
import { summaryQueries } from "../../../../src/operations/summaries/queries.ts";
import { type DeliveryQueries, deliveryQueries } from "../../../../src/operations/inspect/delivery_queries.ts";

const Changed = event<{ key: string }>("prices.changed", { key: ({ key }) => key });

async function pages(outbox: Outbox, options: ListDeliveriesOptions): Promise<string[][]> {
  const { deliveries, next } = await listDeliveries(outbox, options);
  return [deliveries.map(({ id }) => id), ...next === null ? [] : await pages(outbox, { ...options, after: next })];
}

async function newestFirst(given: Given): Promise<string[]> {
  return (await given.rows()).map(({ id }) => id).reverse();
}

/** Leaves one delivery in each status, to a receiver of that name. */
async function oneOfEachStatus(given: Given): Promise<{ outbox: Outbox; eventId: string }> {
  const idle = { lane: "idle" };
  const outbox = given.outbox([
    onOrder("scheduled", () => {}, { due: { hours: 1 } }),
    ...["pending", "claimed", "orphaned", "cancelled"].map((key) => onOrder(key, () => {}, idle)),
    failing("failed"),
    onOrder("succeeded"),
    failing("dead", {}, new PermanentFailure("gone")),
  ]);
  const [eventId] = await given.fire(outbox, order());
  await deliverPending(outbox, { lane: "default" });
  await cancelDeliveries(outbox, { receivers: ["cancelled"], reason: "not needed" });
  await given.steal("claimed");
  await given.database.query(`update ${given.database.table("deliveries")}
    set status = 'orphaned', completed_at = owed_since where receiver_key = 'orphaned'`);
  return { outbox, eventId: eventId! };
}

/** Stores three deliveries for each of `count` events, and kills those whose position from the oldest is chosen. */
async function someDead(given: Given, count: number, isDead: (position: number) => boolean): Promise<Receiver[]> {
  const receivers = [onOrder("stock"), onOrder("hooks", () => {}, { targets: () => ["acme", "zeta"] })];
  await given.fire(given.outbox(receivers), ...upTo(count).map(order));
  const ids = (await given.rows()).map(({ id }) => id).filter((_, position) => isDead(position));
  await given.database.query(`update ${given.database.table("deliveries")}
    set status = 'dead', completed_at = owed_since, last_error = concat('Error: timeout for order ', id)
    where id in (${ids})`);
  return receivers;
}

/** A storage in which some of the searches are replaced. */
function withSearches(given: Given, replace: (log: DeliveryQueries) => Partial<DeliveryQueries>): Storage {
  return given.changedQueries(deliveryQueries, replace(given.storage.queries(deliveryQueries)));
}

export const listDeliveriesCases: Cases = {
  "pages through a common status, across gaps of any length": async (given) => {
    const gaps = [[0, 5], [60, 150], [170, 180], [200, 230], [297, 300]] as const;
    const outbox = given.outbox(await someDead(given, 100, (n) => !gaps.some(([from, to]) => n >= from && n < to)));
    const rows = (await given.rows()).reverse();
    const dead = rows.filter(({ status }) => status === "dead");
    const searches: [ListDeliveriesOptions, typeof rows][] = [
      [{ statuses: ["dead"] }, dead],
      [{ statuses: ["dead"], receivers: ["stock"] }, dead.filter(({ receiverKey }) => receiverKey === "stock")],
      [{ statuses: ["dead"], target: "acme" }, dead.filter(({ target }) => target === "acme")],
      [{ statuses: ["dead"], target: "absent" }, []],
      [{ statuses: ["pending", "failed", "orphaned"] }, rows.filter(({ status }) => status === "pending")],
    ];
    for (const [filters, expected] of searches) {
      const ids = expected.map(({ id }) => id);
      assert.deepEqual((await pages(outbox, { ...filters, limit: 4 })).flat(), ids, JSON.stringify(filters));
      assert.deepEqual(await matchingIds(coreOf(outbox, "list"), filters), ids, JSON.stringify(filters));
    }
  },

  "groups only the newest failures of each kind, and says when it reached that limit": async (given) => {
    const core = coreOf(given.outbox(await someDead(given, 10, () => true)), "group");
    const rows = await given.rows();
    const stock = rows.filter(({ receiverKey }) => receiverKey === "stock").map(({ id }) => id);
    await given.database.query(`update ${given.database.table("deliveries")}
      set status = 'failed', completed_at = null where id in (${stock.slice(0, 3)})`);
    const group = async (receiverKey: string | undefined, maxRows: number) => {
      const { groups, isPartial } = await deliveryErrors(core, receiverKey, maxRows);
      const idsOf = (wanted: string) =>
        groups.filter(({ status }) => status === wanted).flatMap(({ examples }) => examples).sort(byId);
      return { failed: idsOf("failed"), dead: idsOf("dead"), isPartial };
    };
    const [failed, dead] = [stock.slice(0, 3), stock.slice(3)];
    assert.deepEqual(await group("stock", 8), { failed, dead, isPartial: false });
    assert.deepEqual(await group("stock", 2), { failed: failed.slice(-2), dead: dead.slice(-2), isPartial: true });
    const newest = rows.slice(-5).map(({ id }) => id);
    assert.deepEqual(await group(undefined, 5), { failed, dead: newest, isPartial: true });
  },

  "a replay with a limit reads only the oldest batch in full": async (given) => {
    const receivers = await someDead(given, 400, () => true);
    let read = 0;
    const storage = withSearches(given, (log) => ({
      async list(...args) {
        const rows = await log.list(...args);
        read += rows.length;
        return rows;
      },
    }));
    assert.deepEqual(await replayDeliveries(given.outbox(receivers, { storage }), { status: "dead", limit: 2 }), {
      reopened: 2,
    });
    assert.equal(read, 500);
    assert.deepEqual((await given.rows()).slice(0, 3).map(({ status }) => status), ["pending", "pending", "dead"]);
  },

  "a replay with a limit takes the oldest listed ids, even if they are padded or repeated": async (given) => {
    const receivers = await someDead(given, 400, () => true);
    const [first, second, ...others] = (await given.rows()).map(({ id }) => id);
    const deliveryIds = [...others, first!.padStart(10, "0"), ...upTo(600).map(() => second!)];
    assert.deepEqual(await replayDeliveries(given.outbox(receivers), { deliveryIds, limit: 3 }), { reopened: 3 });
    const statuses = (await given.rows()).slice(0, 4).map(({ status }) => status);
    assert.deepEqual(statuses, ["pending", "pending", "pending", "dead"]);
  },

  "pages newest first, without an empty last page": async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    await given.fire(outbox, ...upTo(4).map(order));
    const [d, c, b, a] = await newestFirst(given);
    assert.deepEqual(await pages(outbox, { limit: 2 }), [[d, c], [b, a]]);
    assert.deepEqual(await pages(outbox, { limit: 3 }), [[d, c, b], [a]]);
  },

  "neither repeats nor skips deliveries that succeed between pages": async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    await given.fire(outbox, ...upTo(6).map(order));
    const all = await newestFirst(given);
    const seen: string[] = [];
    let after: string | null | undefined;
    while (after !== null) {
      const page = await listDeliveries(outbox, { limit: 2, after });
      seen.push(...page.deliveries.map(({ id }) => id));
      after = page.next;
      await deliverPending(outbox, { limit: 3 });
      await given.fire(outbox, order());
    }
    assert.deepEqual(seen, all);
  },

  "agrees with showEvent, and selects each status and pair of statuses": async (given) => {
    const { outbox, eventId } = await oneOfEachStatus(given);
    const { deliveries } = await listDeliveries(outbox);
    const expected = (await showEvent(outbox, eventId))!.deliveries.toReversed().map((shown) => {
      const { id, receiverKey, target, attempts, maxAttempts, owedSince, availableAt, completedAt, lastError } = shown;
      assert.equal(shown.status, receiverKey === "scheduled" ? "pending" : receiverKey);
      const ofEvent = { eventId, eventName: "orders.placed", key: null };
      const times = { owedSince, availableAt, completedAt };
      return { id, ...ofEvent, receiverKey, target, status: receiverKey, attempts, maxAttempts, ...times, lastError };
    });
    assert.deepEqual(deliveries, expected);
    for (const [index, one] of LISTED_STATUSES.entries()) {
      for (const statuses of [[one], [one, LISTED_STATUSES.at(index - 3)!]]) {
        const ids: string[] = deliveries.filter(({ status }) => statuses.includes(status)).map(({ id }) => id);
        assert.deepEqual(await pages(outbox, { statuses }), [ids], statuses.join());
      }
    }
    assert.deepEqual(await pages(outbox, { statuses: [] }), [[]]);
  },

  "counts a running retry as failed, like the other reads": async (given) => {
    const outbox = given.outbox([failing("mail"), onOrder("stock", () => {}, { lane: "idle" })]);
    await given.fire(outbox, order());
    await deliverPending(outbox, { lane: "default" });
    await retryNow(outbox, { receivers: ["mail"] });
    for (const key of ["mail", "stock"]) await given.steal(key);
    const listed = async (...statuses: ListedStatus[]) =>
      (await listDeliveries(outbox, { statuses })).deliveries.map((row) => `${row.receiverKey} ${row.status}`).sort();
    assert.deepEqual(await listed("failed"), ["mail claimed"]);
    assert.deepEqual(await listed("failed", "succeeded"), ["mail claimed"]);
    assert.deepEqual(await listed("failed", "claimed"), ["mail claimed", "stock claimed"]);
    assert.deepEqual(await listed("pending"), []);
    const [queue] = await backendOf(outbox.storage).queries(summaryQueries).queues(undefined, "mail");
    assert.deepEqual([queue!.failing, queue!.running], [1, 1]);
  },

  "combines the filters by receiver, target, key, event and id": async (given) => {
    const targets = () => ["acme", "o'hara"];
    const outbox = given.outbox(["hooks", "mail"].map((key) => receiver(Changed, key, () => {}, { targets })));
    const [first] = await given.fire(outbox, Changed({ key: "k'1" }), Changed({ key: "k2" }), Changed({ key: "k'1" }));
    await deliverPending(outbox, { limit: 5 });
    const all = (await listDeliveries(outbox)).deliveries;
    assert.equal(all.length, 12);
    const deliveryIds = all.filter((_, index) => index % 3 > 0).map(({ id }) => id);
    const filters: [ListDeliveriesOptions, (row: typeof all[number]) => boolean][] = [
      [{ receivers: ["mail", "unknown", "\0"] }, (row) => row.receiverKey === "mail"],
      [{ receivers: ["\0"], statuses: ["dead"] }, () => false],
      [{ target: "o'hara" }, (row) => row.target === "o'hara"],
      [{ key: "k'1" }, (row) => row.key === "k'1"],
      [{ eventId: first! }, (row) => row.eventId === first],
      [{ deliveryIds }, (row) => deliveryIds.includes(row.id)],
      [{ statuses: ["pending"] }, (row) => row.status === "pending"],
    ];
    for (const [index, [one, isOne]] of filters.entries()) {
      for (const [other, isOther] of filters.slice(index)) {
        const options = { ...one, ...other, limit: 4 };
        const expected = all.filter((row) => isOne(row) && isOther(row)).map(({ id }) => id);
        assert.deepEqual((await pages(outbox, options)).flat(), expected, JSON.stringify(options));
      }
    }
    for (const options of [{ receivers: [] }, { deliveryIds: [] }, { key: "K2" }, { target: "acm" }]) {
      assert.deepEqual(await pages(outbox, options), [[]]);
    }
  },

  "matches error text literally and in any case": async (given) => {
    const errors = ["Disk 100% full", "disk 1000 full", "a_b C:\\tmp", "axb", "ÉCHEC: Οδος", "echec", "İ [x]*"];
    const outbox = given.outbox([
      onOrder("ok"),
      ...errors.map((error, index) => failing(`r${index}`, {}, new Error(error))),
    ]);
    await given.fire(outbox, order());
    await deliverPending(outbox);
    const searches = {
      "DISK 100": [0, 1],
      "100%": [0],
      "a_b": [2],
      ":\\T": [2],
      "\\": [2],
      "échec": [4],
      "ΟΔΟΣ": [4],
      "[X]*": [6],
      "ü": [],
      ["x".repeat(60_000)]: [],
    };
    for (const [error, indexes] of Object.entries(searches)) {
      const { deliveries } = await listDeliveries(outbox, { error });
      assert.deepEqual(deliveries.map((row) => row.receiverKey).sort(), indexes.map((index) => `r${index}`), error);
    }
    assert.equal((await listDeliveries(outbox, { error: "" })).deliveries.length, errors.length + 1);
  },

  "selects by the fingerprint of deadDeliveries, also for a missing error": async (given) => {
    const outbox = given.outbox([onOrder("stock", ({ orderId }) => {
      if (orderId < 4) throw new PermanentFailure(orderId === 2 ? "out of stock" : `order ${orderId} is unknown`);
    })]);
    await given.fire(outbox, ...upTo(4).map(order));
    await deliverPending(outbox);
    const [d, c, , a] = await newestFirst(given);
    const { fingerprint } = (await deadDeliveries(outbox))[0]!;
    assert.deepEqual(await pages(outbox, { fingerprint, limit: 1 }), [[c], [a]]);
    assert.deepEqual(await pages(outbox, { fingerprint, error: "ORDER 1" }), [[a]]);
    assert.deepEqual(await pages(outbox, { fingerprint: fingerprintOf(null) }), [[d]]);
  },

  "finds the oldest rows of a large fan-out by error and by id": async (given) => {
    const outbox = given.outbox([onOrder("hooks", () => {}, { targets: () => upTo(1002).map(String) })]);
    await given.fire(outbox, order());
    const ids = (await newestFirst(given)).slice(-3);
    await given.database.query(`update ${given.database.table("deliveries")} set status = 'failed',
      last_error = case when id in (${ids}) then 'Error: rare' else 'Error: common' end`);
    for (const filter of [{ fingerprint: fingerprintOf("Error: rare") }, { error: "rare" }, { deliveryIds: ids }]) {
      assert.deepEqual(await pages(outbox, { ...filter, limit: 2 }), [ids.slice(0, 2), ids.slice(2)]);
      assert.deepEqual(await pages(outbox, { ...filter, statuses: ["failed"] }), [ids]);
    }
    const common = await pages(outbox, { fingerprint: fingerprintOf("Error: common"), limit: 600 });
    assert.deepEqual(common.flat(), (await newestFirst(given)).slice(0, -3));
  },

  "compares times with the settlement, or else with when it became owed": async (given) => {
    const outbox = given.outbox([onOrder("settled"), onOrder("owed", () => {}, { lane: "idle" })]);
    await given.fire(outbox, order());
    await deliverPending(outbox, { lane: "default", now: later({ hours: 1 }) });
    for (const { id, completedAt, owedSince } of (await listDeliveries(outbox)).deliveries) {
      const since = completedAt ?? owedSince;
      const justAfter = new Date(since.getTime() + 1);
      assert.deepEqual(await pages(outbox, { since, until: justAfter }), [[id]]);
      assert.deepEqual(await pages(outbox, { deliveryIds: [id], until: since }), [[]]);
      assert.deepEqual(await pages(outbox, { deliveryIds: [id], since: justAfter }), [[]]);
    }
    assert.deepEqual(await pages(outbox, { since: new Date(-8e15), until: new Date(8e15) }), [
      await newestFirst(given),
    ]);
  },

  "includes deliveries whose event was deleted": async (given) => {
    const outbox = given.outbox([receiver(Changed, "hooks", () => {})]);
    const [eventId] = await given.fire(outbox, Changed({ key: "k1" }));
    await given.database.query(`delete from ${given.database.table("events")}`);
    for (const options of [{}, { eventId: eventId! }]) {
      const { deliveries } = await listDeliveries(outbox, options);
      assert.deepEqual(deliveries.map((row) => [row.eventId, row.eventName, row.key]), [[eventId, null, null]]);
    }
  },

  "rejects invalid options": async (given) => {
    const outbox = given.outbox([]);
    const invalid: [unknown, RegExp][] = [
      [{ status: "dead" }, /"status"/],
      [{ statuses: "dead" }, /statuses must be a list of scheduled, pending/],
      [{ statuses: ["died"] }, /got "died"/],
      [{ after: "abc" }, /after must be the cursor/],
      [{ key: "\0" }, /key must be a string/],
      [{ error: 500 }, /error must be a string/],
      [{ eventId: "7" }, /expected an event id/],
      [{ fingerprint: "xyz" }, /eight hexadecimal digits/],
      [{ limit: 0 }, /limit/],
      [{ since: later({ hours: 1 }), until: new Date() }, /later than until/],
      [{ signal: AbortSignal.abort(new Error("stopped")) }, /stopped/],
    ];
    for (const [options, message] of invalid) {
      await assert.rejects(listDeliveries(outbox, options as ListDeliveriesOptions), message);
    }
  },
};

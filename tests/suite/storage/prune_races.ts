import assert from "node:assert/strict";
import type { PruneRule } from "../../../src/storage/sql/dialect.ts";
import type { NewEvent } from "../../../src/storage/contract/records.ts";
import type { Backend } from "../../../src/storage/contract/backend.ts";
import { all, type Cases, type Given } from "./given.ts";
import { batches, DAY, ofArm, request } from "./prune.ts";
import { wanted } from "./reopen.ts";
import { dead, range, succeeded } from "./samples.ts";
import { successQueries } from "../../../src/storage/sql/queries/successes.ts";
import { replayQueries } from "../../../src/operations/replay/queries.ts";
import { pruneQueries } from "../../../src/operations/prune/queries.ts";

const keys = ["a", "b", "c"];
const arms: readonly PruneRule[] = ["succeeded", "settled", "own", "ordinary"];

/** Fires events of an rule and ends their deliveries: of each the third is dead, where the rule allows it. */
async function endedMany(given: Given, rule: PruneRule, count: number): Promise<NewEvent[]> {
  const events: NewEvent[] = [];
  for (const _ of range(count)) events.push(await given.fire({ ...ofArm[rule], receivers: keys }));
  const claimed = await given.claim({ receivers: keys, limit: 10_000 });
  const settlements = claimed.map(({ fence, receiverKey }) => ({
    fence,
    settlement: receiverKey === "c" && rule !== "succeeded" ? dead() : succeeded,
  }));
  await given.storage.settle(settlements, given.now);
  return events;
}

/** Counts deleted events, including those that the rule left partly deleted. */
async function prunedBy(given: Given, by: Backend, rule: PruneRule, maxRows: number): Promise<number> {
  let sum = 0;
  for (const each of rule === "own" ? [rule] : [rule, "own" as const]) {
    for (const { events } of await batches(given, each, { maxRows }, { by })) sum += events;
  }
  return sum;
}

/** No delivery is without its event. */
async function noneLost(given: Given): Promise<void> {
  const { table, query } = given.database;
  const left = await query(
    `select id from ${table("deliveries")} where event_id not in (select id from ${table("events")})`,
  );
  assert.deepEqual(left, []);
}

export const pruneRaceCases: Cases = {
  "concurrent prunes count each event once, keep the last success and do not block": async (given) => {
    for (const round of range(6)) {
      await endedMany(given, "ordinary", 40);
      const sizes = [[4, 1_000], [7, 3], [50, 50]][round % 3]!;
      const counts = await Promise.all([
        prunedBy(given, given.storage, "ordinary", sizes[0]!),
        prunedBy(given, given.second, "ordinary", sizes[1]!),
        prunedBy(given, given.second, "ordinary", 13),
      ]);
      // Concurrent prunes skip each other's locked rows; the next run deletes any remainder.
      const rest = await prunedBy(given, given.storage, "ordinary", 5_000);
      assert.equal(counts.reduce((sum, count) => sum + count, rest), 40);
      assert.deepEqual([await given.count("events"), (await given.rows()).length], [0, 0]);
      const { successes } = await given.storage.queries(successQueries).lastSuccesses(keys, given.now);
      assert.deepEqual(
        successes.map(({ receiverKey, succeededAt }) => [receiverKey, succeededAt]).toSorted(),
        [["a", given.now], ["b", given.now]],
      );
    }
  },

  "a concurrent replay never separates an event from its deliveries": async (
    given,
  ) => {
    for (const rule of arms) {
      for (const maxRows of [2, 4, 5_000]) {
        const events = await endedMany(given, rule, 12);
        const replays = events.map((event) => wanted(event, ...keys.map((receiverKey) => ({ receiverKey }))));
        const [, ...replayed] = await Promise.all([
          prunedBy(given, given.storage, rule, maxRows),
          given.second.queries(replayQueries).reopen(replays.slice(0, 6), given.now),
          ...replays.slice(6).map((one) => given.second.queries(replayQueries).reopen([one], given.now)),
        ]);
        await noneLost(given);
        const rows = await given.rows();
        const owed = rows.filter(({ status }) => status === "pending");
        // Every delivery that a replay reported must exist.
        assert.equal(owed.length, replayed.reduce((sum, { reopened, added }) => sum + reopened + added, 0));
        await given.storage.settle(all(await given.claim({ receivers: keys, limit: 10_000 }), succeeded), given.now);
        await prunedBy(given, given.storage, rule, maxRows);
        assert.equal(await given.count("events"), 0, rule);
      }
    }
  },

  "keeps an event while its last delivery is being settled": async (given) => {
    const event = await given.fire({ ...ofArm.settled, receivers: ["a"] });
    const opened = await given.acknowledge(await given.claimOne({ receivers: ["a"] }));
    const running = given.second.queries(pruneQueries).prune(request("settled"), given.later(100 * DAY));
    assert.equal((await running).events, 0);
    assert.equal(await opened.finish(succeeded), "applied");
    assert.equal((await given.storage.findEvents({ ids: [event.id] })).length, 1);
    assert.equal(await prunedBy(given, given.storage, "settled", 100), 1);
  },

  "never deletes owed rows during firing and delivery": async (given) => {
    let firing = true;
    const fire = async () => {
      for (const n of range(40)) await given.fire({ ...ofArm[n % 2 === 0 ? "succeeded" : "settled"], receivers: keys });
      firing = false;
    };
    let paid = 0;
    const pay = async () => {
      const claimed = await given.claim({ receivers: keys });
      const answers = await given.storage.settle(all(claimed, succeeded), given.now);
      assert.ok(answers.every((answer) => answer === "applied"));
      paid += claimed.length;
      return claimed.length;
    };
    const paying = async () => {
      while (firing || await pay() > 0) await pay();
    };
    let gone = 0;
    const sweep = async () => {
      for (const rule of ["succeeded", "settled"] as const) gone += await prunedBy(given, given.second, rule, 10);
    };
    const sweeping = async () => {
      while (firing) await sweep();
    };
    await Promise.all([fire(), paying(), sweeping()]);
    await sweep();
    assert.deepEqual([paid, gone], [120, 40]);
    assert.deepEqual([await given.count("events"), (await given.rows()).length], [0, 0]);
  },
};

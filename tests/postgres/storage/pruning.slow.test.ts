import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import postgres, { type Sql } from "postgres3";
import type { PruneRule } from "../../../src/storage/sql/dialect.ts";
import { createOutbox, pruneEvents } from "../../../mod.ts";
import type { Backend } from "../../../src/storage/contract/backend.ts";
import { postgresUrls } from "../../support/databases.ts";
import { dryRun, dryRunAll, type SentToPostgres, type StorageCall } from "../../support/sent_statements.ts";
import { firedInVain, ofArm, request } from "../../suite/storage/prune.ts";
import { aDelivery, anEvent, range, succeeded } from "../../suite/storage/samples.ts";
import { pruneAmong } from "../../suite/storage/stale_prune.ts";
import { drivers, GivenSchema } from "./given.ts";
import { choose, pruneQueries } from "../../../src/operations/prune/queries.ts";
import { replayQueries } from "../../../src/operations/replay/queries.ts";
import { successQueries } from "../../../src/storage/sql/queries/successes.ts";

const arms = Object.keys(ofArm) as PruneRule[];
const later = () => BigInt(Date.now() + 100 * 86_400_000) * 1000n;

/** Fires an event matching a prune rule, and marks its deliveries succeeded. */
async function paid(storage: Backend, rule: PruneRule, keys: readonly string[]): Promise<string> {
  const event = anEvent(ofArm[rule]);
  const newDeliveries = keys.map((receiverKey) => aDelivery(event, { receiverKey }));
  await storage.transaction((tx) => storage.append(tx, [event], newDeliveries));
  const receivers = keys.map((key) => ({ key, leaseMs: 60_000 }));
  const rows = await storage.claim({ worker: "w", limit: 100, receivers });
  await storage.settle(rows.map(({ fence }) => ({ fence, settlement: succeeded })));
  return event.id;
}

for (const { version, url } of postgresUrls()) {
  for (const driver of drivers) {
    it(`keeps an event reopened after selection, Postgres ${version}, ${driver}`, async () => {
      await using given = await GivenSchema.migrated(url, driver);
      const { storage } = given;
      const keys = ["a", "b", "c", "d", "e"];
      for (const rule of arms) {
        for (const maxRows of [100, 3]) {
          const id = await paid(storage, rule, keys);
          const asked = request(rule, { maxRows });
          const candidates = await storage.queries(pruneQueries).candidates(asked, later());
          const choice = choose(candidates, asked);
          assert.deepEqual([choice.ids, choice.part], [[id], maxRows === 3 ? 3 : null]);
          await storage.queries(replayQueries).reopen([{
            eventId: id,
            deliveries: [aDelivery({ id }, { receiverKey: "c" })],
          }]);
          const batch = await pruneAmong(storage, candidates, asked, later());
          assert.deepEqual([batch.events, batch.deliveries], [0, 0], `${rule}, ${maxRows} rows`);
          assert.equal((await storage.findDeliveries({ eventId: id })).length, 5);
          // The cursor moves past it.
          assert.notEqual(batch.next, "");
          await given.query(`delete from ${given.table("events")}; delete from ${given.table("deliveries")};
            delete from ${given.table("history")}`);
        }
      }
    });
  }

  it(`rechecks for a blocked key before deleting an event, Postgres ${version}`, async () => {
    await using given = await GivenSchema.migrated(url, "postgres.js 4");
    const { storage } = given;
    const id = await firedInVain(storage);
    for (const maxRows of [100, 2]) {
      const asked = request("ordinary", { maxRows });
      const candidates = await storage.queries(pruneQueries).candidates(asked, later());
      const choice = choose(candidates, asked);
      assert.deepEqual(choice.ids, [id]);
      const stopped = { ...asked, blockingReceivers: ["b"] };
      const { events, deliveries } = await pruneAmong(storage, candidates, stopped, later());
      assert.deepEqual([events, deliveries], [0, 0], `${maxRows} rows`);
    }
  });

  it(`a fire whose dedupe key a prune frees between its statements is written, Postgres ${version}`, async () => {
    await using given = await GivenSchema.migrated(url, "postgres.js 4");
    const { storage } = given;
    const old = anEvent({ dedupeKey: "k" });
    await storage.transaction((tx) => storage.append(tx, [old], []));
    // Runs after the insert has skipped the new event, and before the fire looks for the one that holds its key.
    await given.query(`
      create function ${given.table("prune_old")}() returns trigger language plpgsql as $$
        begin delete from ${given.table("events")} where id = '${old.id}'; return null; end $$;
      create trigger prune_old after insert on ${given.table("events")}
        for each statement execute function ${given.table("prune_old")}()`);
    const fresh = anEvent({ dedupeKey: "k" });
    const { duplicates } = await storage.transaction((tx) => storage.append(tx, [fresh], [aDelivery(fresh)]));
    assert.equal(duplicates.size, 0);
    assert.deepEqual((await storage.findDeliveries({})).map(({ eventId }) => eventId), [fresh.id]);
  });

  it(`skips a locked event without waiting, Postgres ${version}`, async () => {
    await using given = await GivenSchema.migrated(url, "postgres.js 4");
    const ids: string[] = [];
    for (const _ of range(3)) ids.push(await paid(given.storage, "ordinary", ["a", "b"]));
    await given.begin(async (client) => {
      await given.say(client, `select 1 from ${given.table("events")} where id = '${ids[1]}' for no key update`);
      assert.deepEqual(await given.storage.queries(pruneQueries).prune(request("ordinary"), later()), {
        events: 2,
        deliveries: 4,
        next: null,
      });
      // Alone, and bigger than a batch.
      assert.deepEqual(await given.storage.queries(pruneQueries).prune(request("ordinary", { maxRows: 1 }), later()), {
        events: 0,
        deliveries: 0,
        next: null,
      });
    });
    assert.equal((await given.storage.queries(pruneQueries).prune(request("ordinary"), later())).events, 1);
  });

  describe(`bulk pruning, Postgres ${version}`, () => {
    let given: GivenSchema;
    before(async () => {
      given = await GivenSchema.migrated(url, "postgres.js 4", 6);
    });
    after(() => given[Symbol.asyncDispose]());

    it("deletes 100,000 settled events in batches during firing and delivery", async () => {
      const { storage } = given;
      await given.query(`
        insert into ${given.table("events")} (id, name, version, payload, recorded_at, occurred_at)
          select (lpad(to_hex((extract(epoch from at) * 1000)::bigint), 12, '0') || '7' ||
              lpad(to_hex(n % 4096), 3, '0') || '8' || lpad(to_hex(n), 15, '0'))::uuid, 'old', 1, '{}', at, at
          from (select n, now() - interval '100 days' + n * interval '1 second' as at from generate_series(1, 100000) n) x;
        insert into ${given.table("history")} (id, event_id, available_at, owed_since, succeeded_at, attempts,
            max_attempts, lapses, receiver_key)
          select -row_number() over (), e.id, e.recorded_at, e.recorded_at, e.recorded_at, 1, 5, 0, r
          from ${given.table("events")} e, unnest(array['a', 'b']) r where r = 'a' or e.id::text like '%0';
        insert into ${given.table("deliveries")} (event_id, available_at, owed_since, completed_at, status, attempts,
            max_attempts, receiver_key)
          select id, recorded_at, recorded_at, recorded_at, 'dead', 5, 5, 'c' from ${given.table("events")}
          where id::text like '%1'`);
      const [{ rows } = { rows: 0 }] = await given.query(`
        select (select count(*)::int from ${given.table("history")}) +
          (select count(*)::int from ${given.table("deliveries")}) as rows`);
      let fired = 0;
      let settled = 0;
      const pay = async () => {
        const claimed = await given.claim(500);
        let fences = claimed.map(({ fence }) => fence);
        // "busy" means that a concurrent claim has the row locked.
        while (fences.length > 0) {
          const answers = await storage.settle(fences.map((fence) => ({ fence, settlement: succeeded })));
          settled += answers.filter((answer) => answer === "applied").length;
          fences = fences.filter((_, index) => answers[index] === "busy");
        }
      };
      const work = async () => {
        // Not `fired += await ...`, which adds to what there was before the wait: others have added meanwhile.
        const { length } = await given.fire(20);
        fired += length;
        await pay();
      };
      const batches: number[] = [];
      const works: Promise<void>[] = [];
      let rowsGone = 0;
      const pruned = await pruneEvents(createOutbox({ storage, receivers: [] }), {
        olderThan: { days: 90 },
        batchRows: 5_000,
        onProgress: ({ done, deliveries }) => {
          batches.push(done + deliveries - rowsGone);
          rowsGone = done + deliveries;
          works.push(work());
        },
      });
      await Promise.all(works);
      // Deliver rows that both concurrent claims skipped.
      await pay();
      assert.deepEqual([pruned, settled], [{ events: 100_000, deliveries: rows }, fired]);
      assert.ok(batches.every((rows) => rows <= 5_000), String(batches));
      assert.ok(fired > 0);
      const [left] = await given.query(`
        select (select count(*)::int from ${given.table("events")}) as events,
          (select count(*)::int from ${given.table("history")}) as history,
          (select count(*)::int from ${given.table("deliveries")}) as deliveries`);
      assert.deepEqual(left, {
        events: fired,
        history: fired,
        deliveries: 0,
      });
    });
  });

  describe(`the plans of a prune and of quiet receivers, Postgres ${version}`, () => {
    let given: GivenSchema;
    let sql: Sql;
    before(async () => {
      given = await GivenSchema.isolated(url, "postgres.js 4");
      sql = postgres(given.place.url, { max: 1, onnotice: () => {} });
      const of = (kind: string, days: number, more: string, count: number) => `
        insert into ${given.table("events")} (id, name, version, payload, recorded_at, occurred_at, ${
        more.split(" ")[0]
      })
          select (lpad(to_hex((extract(epoch from at) * 1000)::bigint), 12, '0') || '7000' ||
              lpad(to_hex((random() * 1e15)::bigint), 16, '8'))::uuid, '${kind}', 1, '{}', at, at, ${more.split(" ")[1]}
          from (select now() - interval '${days} days' + n * interval '1 second' as at
            from generate_series(1, ${count}) n) x;`;
      await given.query(
        of("kept", 300, "retention_seconds 31536000", 50_000) + of("old", 95, "topic null", 300) +
          of("young", 80, "topic null", 100_000) + of("over", 10, "retention_seconds 60", 300) +
          of("dead", 70, "delete_when 'succeeded'", 300),
      );
      await given.query(`
        insert into ${given.table("history")} (id, event_id, available_at, owed_since, succeeded_at, attempts,
            max_attempts, lapses, receiver_key)
          select row_number() over (), e.id, e.recorded_at, e.recorded_at, e.recorded_at, 1, 5, 0, r
          from (select * from ${given.table("events")} order by recorded_at) e, unnest(array['a', 'b']) r;
        insert into ${given.table("deliveries")} (event_id, available_at, owed_since, completed_at, status, attempts,
            max_attempts, receiver_key)
          select id, recorded_at, recorded_at, recorded_at, 'dead', 5, 5, 'c' from ${given.table("events")}
          where name = 'dead'`);
      await given.query(`vacuum ${given.table("events")}`);
    });
    after(async () => {
      await sql.end({ timeout: 1 });
      await given[Symbol.asyncDispose]();
    });

    /** Rows read per `"Node Index"`, under the storage's planner settings. */
    async function reads({ text, values, settings }: SentToPostgres): Promise<Map<string, number>> {
      const read = new Map<string, number>();
      await sql.begin(async (tx) => {
        for (const setting of settings) await tx.unsafe(setting);
        const rows = await tx.unsafe(`explain (analyze, timing off, format json) ${text}`, values);
        await tx.unsafe("rollback and chain");
        const visit = (node: Node) => {
          const key = node["Index Name"] ?? node["Relation Name"];
          if (key !== undefined && !["ModifyTable", "LockRows"].includes(node["Node Type"])) {
            const count = ((node["Actual Rows"] ?? 0) + (node["Rows Removed by Filter"] ?? 0) +
              (node["Rows Removed by Index Recheck"] ?? 0)) * (node["Actual Loops"] ?? 1);
            const name = `${node["Node Type"]} ${key}`;
            read.set(name, (read.get(name) ?? 0) + count);
          }
          for (const child of node.Plans ?? []) visit(child);
        };
        visit((rows[0]?.["QUERY PLAN"] as [{ Plan: Node }])[0].Plan);
      });
      return read;
    }

    const readsOf = async (call: StorageCall) => reads(await dryRun(given.place.url, given.place.schema, call));
    const readsOfSearch = (rule: PruneRule) =>
      readsOf((storage) => storage.queries(pruneQueries).candidates(request(rule, { expiringReceivers: [] })));

    /** What each statement reads that locks or deletes these events, which have two deliveries each. */
    async function readsOfBatch(ids: readonly string[], maxRows: number): Promise<[key: string, rows: number][]> {
      const candidates = ids.map((id) => ({ id, name: "", cursor: id, deliveries: 2 }));
      const sent = await dryRunAll(given.place.url, given.place.schema, async (storage) => {
        const { deliveries } = await pruneAmong(storage, candidates, request("ordinary", { maxRows }));
        assert.equal(deliveries, Math.min(2 * ids.length, maxRows));
      });
      const read = [];
      for (const statement of sent) read.push(...await reads(statement));
      return read;
    }

    for (const analysed of [false, true]) {
      it(`candidates are found by indexes, past what is kept for longer, ${analysed ? "with" : "without"} statistics`, async () => {
        if (analysed) await given.query(`analyze ${given.table("events")}; analyze ${given.table("history")}`);
        const ordinary = await readsOfSearch("ordinary");
        // The 50,000 retained events are read only from the index, and recent ones not at all.
        const readsOfEvents = [...ordinary.keys()].filter((key) => key.includes("events"));
        assert.deepEqual(readsOfEvents, ["Index Only Scan events_pkey", "Index Scan events_pkey"]);
        assert.ok(ordinary.get("Index Scan events_pkey")! <= 500, "Only the candidates' names are looked up");
        assert.ok(ordinary.get("Index Only Scan events_pkey")! < 51_000);
        assert.deepEqual([...ordinary.keys()].filter((key) => /deliveries_(?!event)/.test(key)), []);
        const own = await readsOfSearch("own");
        const policy = await readsOfSearch("succeeded");
        assert.equal([...own].find(([key]) => key.endsWith("events_own_retention"))?.[1], 300);
        assert.ok([...own.keys()].every((key) => key.startsWith("Index")), [...own.keys()].join());
        assert.equal([...policy].find(([key]) => key.endsWith("events_policy"))?.[1], 300);
        assert.ok([...policy.keys()].every((key) => key.startsWith("Index")), [...policy.keys()].join());
        for (const seen of [ordinary, own, policy]) {
          for (const key of seen.keys()) assert.match(key, /Index/);
        }
      });

      it(`a batch reads what it deletes, ${analysed ? "with" : "without"} statistics`, async () => {
        const ids = (await given.query(`select id::text from ${given.table("events")} where name = 'old' limit 100`))
          .map(({ id }) => id);
        const read = await readsOfBatch(ids, 5_000);
        for (const [key, rows] of read) {
          assert.match(key, /Index|receiver_successes/);
          assert.ok(rows <= 200, `${key} read ${rows}`);
        }
        const part = await readsOfBatch(ids.slice(0, 1), 1);
        for (const [key, rows] of part) {
          assert.ok(rows <= 2 && /Index|Tid|receiver_successes/.test(key), `${key} ${rows}`);
        }
      });

      it(`quiet receivers are found without a scan of history, ${analysed ? "with" : "without"} statistics`, async () => {
        await given.query(`
          select brin_summarize_new_values('${given.table("history_succeeded")}');
          insert into ${
          given.table("receiver_successes")
        } values ('', now() - interval '11 minutes') on conflict do nothing`);
        const calls: StorageCall[] = [
          (storage) => storage.queries(successQueries).lastSuccesses(["a", "b"]),
          (storage) => storage.queries(successQueries).rememberSuccesses(),
        ];
        for (const call of calls) {
          const read = await readsOf(call);
          const history = [...read].filter(([key]) => key.includes("history"));
          assert.deepEqual(history.map(([key]) => key).toSorted(), [
            "Bitmap Heap Scan history",
            "Bitmap Index Scan history_succeeded",
          ]);
          assert.ok(read.get("Bitmap Heap Scan history")! < 20_000, JSON.stringify(history));
        }
      });
    }
  });
}

interface Node {
  readonly "Node Type": string;
  readonly "Index Name"?: string;
  readonly "Relation Name"?: string;
  readonly "Rows Removed by Filter"?: number;
  readonly "Rows Removed by Index Recheck"?: number;
  readonly "Actual Rows"?: number;
  readonly "Actual Loops"?: number;
  readonly Plans?: readonly Node[];
}

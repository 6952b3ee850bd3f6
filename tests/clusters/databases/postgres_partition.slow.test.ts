import assert from "node:assert/strict";
import { describe } from "node:test";
import { assertGuarantees, type Discarded } from "./checker.ts";
import type { Row } from "./cluster.ts";
import { PostgresCluster } from "./postgres_cluster.ts";
import { runScenarios, type Shops } from "./scenarios.ts";
import type { Shop } from "./shop.ts";
import { idsOf } from "./shop/journal.ts";

type Node = PostgresCluster["primary"];

async function idsOn(node: Node, shop: Shop, table: string): Promise<unknown[]> {
  return (await node.query(`select id from ${shop.table(table)} order by id`)).map(({ id }: Row) => id);
}

/** Cuts the servers apart until the relays have stopped waiting for a COMMIT, and promotes the standby. */
async function promoteInPartition(cluster: PostgresCluster, shops: Shops): Promise<void> {
  const { primary: old } = cluster;
  await shops.interrupt(() => cluster.partition());
  await shops.each(async (shop) => {
    const { length } = shop.journal;
    await shop.logged(cluster.withoutFollowers);
    await shop.assertFinding("D009");
    await shop.logged(/receiver ledger lost the connection/);
    shop.assertNothingConfirmedSince(length);
  });
  await cluster.failOver();
  await shops.each(async (shop) => {
    const visible = await idsOn(old, shop, "events");
    const replicated = await idsOn(cluster.primary, shop, "events");
    assert.deepEqual(visible.filter((id) => !replicated.includes(id)), [], "events that only the old primary shows");
  });
}

describe("Postgres with a partition between its servers", () =>
  runScenarios(PostgresCluster.start, {
    "nothing is lost when the standby is promoted while the old primary still answers": async (cluster, shops) => {
      const { primary: old } = cluster;
      shops.startLateRelays();
      await promoteInPartition(cluster, shops);
      await old.kill();
      await shops.progress();
      await shops.assertGuarantees();
    },

    "nothing is lost while relays work on both primaries": async (cluster, shops) => {
      // This puts the standby first in the URL, so that new processes find it once it is promoted.
      await cluster.switchOver();
      await shops.progress();
      const { primary: old } = cluster;
      await promoteInPartition(cluster, shops);
      shops.startLateRelays();
      await shops.each((shop) =>
        shop.waitFor("the late relay to deliver on the new primary", async () => {
          const text = `select 1 from ${shop.table("history")} where receiver_key = 'audit'`;
          return (await cluster.query(text)).length > 0;
        })
      );
      await old.kill();
      await shops.progress();
      await shops.assertGuarantees();
    },

    "a primary that stops waiting for its standby loses what it confirms in the partition, and nothing else": async (
      cluster,
      shops,
    ) => {
      const { primary: old } = cluster;
      shops.startLateRelays();
      // With nothing in flight at either end of the partition, the journal says exactly what the standby lacks.
      await shops.each((shop) => shop.drain());
      const lengths = new Map(shops.all.map((shop) => [shop, shop.journal.length]));
      cluster.partition();
      await cluster.dropFollower();
      await shops.each((shop) => shop.resume());
      await shops.progress();
      await shops.each((shop) => shop.drain());
      const losses = new Map(shops.all.map((shop): [Shop, Discarded] => {
        const since = shop.journal.slice(lengths.get(shop));
        return [shop, { orders: idsOf(since, "confirmed"), payments: idsOf(since, "sent") }];
      }));
      await old.kill();
      await cluster.failOver();
      await shops.each((shop) => shop.resume());
      await shops.progress();
      await shops.each((shop) => assertGuarantees(cluster, shop, losses.get(shop)));
    },
  }));

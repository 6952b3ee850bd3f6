import { describe } from "node:test";
import { runPartitions } from "./patroni_partitions.ts";
import { WITHOUT_STANDBY } from "./postgres_access.ts";

describe("Postgres under Patroni, with the synchronous standby first in the URL", () =>
  runPartitions({ listsStandbyFirst: true }, {
    "a relay starts and work resumes while the first host is cut off from everything": async (cluster, shops) => {
      const { network, store, hosts: [first, ...others] } = cluster;
      await shops.interrupt(() => network.cut([first!], [...others, network.clients]));
      shops.startLateRelays();
      await shops.each((shop) => shop.logged(WITHOUT_STANDBY));
      // This comes last, because Patroni soon replaces a standby that has left the store.
      network.cut([first!], [store]);
      await shops.progress();
    },
  }));

describe("Postgres under Patroni in strict mode", () =>
  runPartitions({ isStrict: true }, {
    "work waits while the primary is cut off in one direction, says why, and then resumes": async (cluster, shops) => {
      // The primary still reaches the store, so it keeps its role.
      await shops.interrupt(() => cluster.network.cutOneWay(cluster.standbys, [cluster.primary]));
      shops.startLateRelays();
      await shops.each(async (shop) => {
        const { length } = shop.journal;
        await shop.logged(WITHOUT_STANDBY);
        await shop.assertFinding("D009");
        shop.assertNothingConfirmedSince(length);
      });
    },
  }));

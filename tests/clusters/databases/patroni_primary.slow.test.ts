import { describe } from "node:test";
import { runPartitions } from "./patroni_partitions.ts";
import { PRIMARY_IS_SILENT } from "./scenarios.ts";

const SESSION_ENDED = /receiver ledger .*DatabaseUnreachable \(connection lost/;

describe("Postgres under Patroni, with the primary first in the URL", () =>
  runPartitions({}, {
    "work moves on while the primary is cut off from the store only": async (cluster, shops) => {
      // The primary works until Patroni demotes it, so the transactions stay open until then.
      await shops.interrupt(async () => {
        cluster.network.cut([cluster.primary], [cluster.store]);
        await cluster.untilFailover();
      });
      shops.startLateRelays();
      await shops.each((shop) => shop.logged(SESSION_ENDED));
      await shops.progress();
    },

    "work moves on while the primary is cut off from the store and the standbys, and answers clients": async (
      cluster,
      shops,
    ) => {
      // Its shutdown waits this long for the standbys, and refuses logins meanwhile. Clients must not wait for that.
      await cluster.query("alter system set wal_sender_timeout = '1h'");
      await cluster.query("select pg_reload_conf()");
      await shops.interrupt(() => cluster.network.cut([cluster.primary], [cluster.store, ...cluster.standbys]));
      shops.startLateRelays();
      await shops.each((shop) => shop.logged(SESSION_ENDED));
      await cluster.untilFailover();
      await shops.progress();
    },

    "work moves on while the primary is cut off from everything": async (cluster, shops) => {
      const { network, primary, standbys, store } = cluster;
      await shops.interrupt(() => network.cut([primary], [store, ...standbys, network.clients]));
      shops.startLateRelays();
      await shops.each((shop) => shop.logged(PRIMARY_IS_SILENT));
      await cluster.untilFailover();
      await shops.progress();
    },
  }));

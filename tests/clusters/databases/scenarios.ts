/** The faults that every database cluster goes through, with one copy of the application on each of its routes. */
import { it, type TestOptions } from "node:test";
import { assertGuarantees } from "./checker.ts";
import type { Database, DatabaseCluster } from "./cluster.ts";
import { Shop } from "./shop.ts";

/** The running copies of the application. */
export class Shops {
  readonly all: readonly Shop[];
  readonly #cluster: Database;

  constructor(cluster: Database, all: readonly Shop[]) {
    this.#cluster = cluster;
    this.all = all;
  }

  each<R>(work: (shop: Shop) => R): Promise<Awaited<R>[]> {
    return Promise.all(this.all.map(work));
  }

  async progress(): Promise<void> {
    await this.each((shop) => shop.progress());
  }

  /** Causes a fault while each shop has a receiver's transaction open. */
  async interrupt<R>(fault: () => R): Promise<Awaited<R>> {
    using holds = new DisposableStack();
    await this.each(async (shop) => holds.use(await shop.holdTransaction()));
    return await fault();
  }

  startLateRelays(): void {
    for (const shop of this.all) shop.startLateRelay();
  }

  async assertGuarantees(): Promise<void> {
    await this.each((shop) => assertGuarantees(this.#cluster, shop));
  }
}

export type Scenario<Cluster = DatabaseCluster> = (cluster: Cluster, shops: Shops) => Promise<void>;

/** Declares a test for each scenario, on a new cluster. A failure includes what the application has printed. */
export function runScenarios<Cluster extends Database>(
  start: () => Promise<Cluster>,
  scenarios: Record<string, Scenario<Cluster>>,
  options: Pick<TestOptions, "skip"> = {},
): void {
  for (const [title, scenario] of Object.entries(scenarios)) {
    it(title, options, async () => {
      await using cluster = await start();
      await using stack = new AsyncDisposableStack();
      const shops = new Shops(cluster, cluster.routes.map((route) => stack.use(new Shop(cluster, route))));
      try {
        await shops.each((shop) => shop.start());
        await scenario(cluster, shops);
      } catch (error) {
        console.error(shops.all.map(({ output }) => output).join("\n"));
        throw error;
      }
    });
  }
}

const PRIMARY_IS_GONE = /could not claim \(DatabaseUnreachable \((no connection|connection lost|no reply)/;
/** A proxy may close the connection before the relay finds it slow. */
export const PRIMARY_IS_SILENT =
  /(still waiting to|could not) claim.*\(DatabaseUnreachable \((no reply|connection lost)/;

/** Faults that end with another server as the primary, or with the same one restarted. */
export const PRIMARY_FAULTS: Record<string, Scenario> = {
  "work continues after a switchover, and after the switch back": async (cluster, shops) => {
    shops.startLateRelays();
    await cluster.switchOver();
    await shops.progress();
    await cluster.switchOver();
    await shops.progress();
    await shops.assertGuarantees();
  },

  "work moves to the new primary when the old one is killed": async (cluster, shops) => {
    const { primary } = cluster;
    await shops.interrupt(() => primary.kill());
    shops.startLateRelays();
    await shops.each((shop) => shop.logged(PRIMARY_IS_GONE));
    await cluster.failOver(primary);
    await shops.progress();
    await shops.assertGuarantees();
  },

  "work moves to the new primary while the old one is frozen": async (cluster, shops) => {
    const { primary } = cluster;
    using _frozen = await shops.interrupt(() => primary.freeze());
    shops.startLateRelays();
    await cluster.failOver(primary);
    await shops.each((shop) => shop.logged(PRIMARY_IS_SILENT));
    await shops.progress();
    await primary.kill();
    await shops.assertGuarantees();
  },
};

/** Faults of the other servers, and maintenance of all. */
export const FOLLOWER_FAULTS: Record<string, Scenario> = {
  "a relay starts and work continues while the first server, now a follower, is frozen": async (cluster, shops) => {
    await cluster.switchOver();
    await shops.progress();
    using _frozen = await shops.interrupt(() => cluster.followers[0]!.freeze());
    shops.startLateRelays();
    await cluster.dropFollower();
    await shops.progress();
    await shops.assertGuarantees();
  },

  "work waits while every follower is frozen, says why, and then resumes": async (cluster, shops) => {
    {
      using frozen = new DisposableStack();
      await shops.interrupt(() => cluster.followers.forEach((node) => frozen.use(node.freeze())));
      shops.startLateRelays();
      await shops.each((shop) => shop.logged(cluster.withoutFollowers));
      await shops.each((shop) => shop.assertFinding(cluster.findingWithoutFollowers));
    }
    await cluster.recover();
    await shops.progress();
    await shops.assertGuarantees();
  },

  "work continues while each server restarts in turn": async (cluster, shops) => {
    shops.startLateRelays();
    for (const node of [...cluster.followers, cluster.primary]) {
      await node.restart();
      await cluster.recover();
      await shops.progress();
    }
    await shops.assertGuarantees();
  },
};

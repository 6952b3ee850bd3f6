import type { Instant } from "../../util/instant.ts";
import { targetDigest } from "../shared/keys.ts";
import { recentDeliveryOf, recentReceiversText, sweptTargetsOf } from "../sql/targets.ts";
import type { StorageTargets } from "../targets.ts";
import type { StorageTransaction } from "../transaction.ts";
import { claimedFrom, claimTargetsOf } from "./claim.ts";
import type { CommitMode } from "./connection/relay_pools.ts";
import type { Run } from "./drivers/client.ts";
import { claimTargetsInOrder } from "./ordering.ts";
import { stampOrNull } from "./rows.ts";
import type { Statements } from "./statements/statements.ts";

/** Where each kind of statement runs. */
interface Runners {
  reading(within: StorageTransaction | undefined): Run;
  claiming(within: StorageTransaction | undefined, now: Instant | undefined, commit: CommitMode): Promise<Run>;
  /** For statements that may be slow, and must not occupy the relay's pools. */
  background(what: string): Run;
}

/** `StorageTargets` on Postgres. */
export function postgresTargets(statements: Statements, { reading, claiming, background }: Runners): StorageTargets {
  let isIndexed = false;
  return {
    async isIndexed(within) {
      return isIndexed ||= (await reading(within)(statements.hasTargetIndexes, [])).length > 0;
    },
    async recent(receivers, window, now, within) {
      const parameters = [stampOrNull(now), recentReceiversText(receivers)];
      return (await reading(within)(statements.recentTargets(window), parameters)).map(([json]) =>
        recentDeliveryOf(json)
      );
    },
    async sweep({ key, isOrdered, blocksOnDead }, after, window, now, within) {
      const parameters = [stampOrNull(now), key, after, window, String(isOrdered), String(blocksOnDead)];
      return sweptTargetsOf((await reading(within)(statements.sweepTargets, parameters)).map(([json]) => json));
    },
    async firstUntargeted(receiverKey, now, within) {
      const run = within ? reading(within) : background("find deliveries without a target");
      const [row] = await run(statements.firstUntargeted, [stampOrNull(now), receiverKey]);
      return row ? BigInt(String(row[0])) : null;
    },
    async count(receiverKey, target, now) {
      const [row] = await background("count deliveries")(statements.countTarget, [
        stampOrNull(now),
        receiverKey,
        targetDigest(target),
      ]);
      return { owed: Number(row![0]), claimed: Number(row![1]) };
    },
    async claim(request, within) {
      const { receiver: { isOrdered }, quotas, worker, now } = request;
      if (quotas.length === 0) return { rows: [], next: new Map() };
      const run = await claiming(within, now, isOrdered ? "synchronous" : "asynchronous");
      if (isOrdered) return await claimTargetsInOrder(run, statements, request);
      const { statement, parameters } = claimTargetsOf(request, statements);
      return { rows: claimedFrom(await run(statement, parameters), worker), next: new Map() };
    },
    async prune(now) {
      const run = background("prune the records of targets");
      const [allowed] = await run(statements.mayPruneTargets, []);
      let count = 0;
      for (const [i, statement] of [statements.pruneTargetLimits, statements.pruneTargetPauses].entries()) {
        if (allowed![i] === "true") count += (await run(statement, [stampOrNull(now)])).length;
      }
      return count;
    },
  };
}

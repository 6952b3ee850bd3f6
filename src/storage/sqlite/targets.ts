import { targetDigest } from "../shared/keys.ts";
import { recentDeliveryOf, recentReceiversText, sweptTargetsOf } from "../sql/targets.ts";
import type { StorageTargets } from "../targets.ts";
import type { StorageTransaction } from "../transaction.ts";
import { claimTargets } from "./claim.ts";
import type { Database } from "./connection/database.ts";
import type { Statement } from "./drivers/client.ts";
import { claimTargetsInOrder } from "./ordering.ts";
import { SqliteTransaction } from "./transaction.ts";

/** `StorageTargets` on SQLite. */
export function sqliteTargets<Tx>(database: Database<Tx>): StorageTargets {
  let isIndexed = false;

  async function read(sql: string, args: Statement["args"], within?: StorageTransaction): Promise<unknown[]> {
    const query = { sql, args };
    const rows = within ? (await SqliteTransaction.of(within).run([query]))[0]! : await database.read(query);
    return rows.map(({ row }) => row);
  }

  return {
    async isIndexed(within) {
      return isIndexed ||= (await read(database.sql.hasTargetIndexes, [], within)).length > 0;
    },
    async recent(receivers, window, now, within) {
      const args = [now ?? null, recentReceiversText(receivers), BigInt(window)];
      return (await read(database.sql.recentTargets, args, within)).map(recentDeliveryOf);
    },
    async sweep({ key, isOrdered, blocksOnDead }, after, window, now, within) {
      const args = [now ?? null, key, after, BigInt(window), BigInt(isOrdered), BigInt(blocksOnDead)];
      return sweptTargetsOf(await read(database.sql.sweepTargets, args, within));
    },
    async firstUntargeted(receiverKey, now, within) {
      const [at] = await read(database.sql.firstUntargeted, [now ?? null, receiverKey], within);
      return at === undefined ? null : BigInt(String(at));
    },
    async count(receiverKey, target, now) {
      const [json] = await read(database.sql.countTarget, [now ?? null, receiverKey, targetDigest(target)]);
      return JSON.parse(String(json));
    },
    async claim(request, within) {
      const tx = within && SqliteTransaction.of(within);
      if (request.receiver.isOrdered) return await claimTargetsInOrder(database, request, tx);
      return { rows: await claimTargets(database, request, tx), next: new Map() };
    },
    async prune(now) {
      const { pruneTargetLimits, pruneTargetPauses } = database.sql;
      const statements = [pruneTargetLimits, pruneTargetPauses].map((sql) => ({ sql, args: [now ?? null] }));
      return (await database.write(statements)).flat().length;
    },
  };
}

import type { StorageLimits } from "../contract/limits.ts";
import type { Runner } from "./runner.ts";

const WHAT = "apply limits";

/** Implements `StorageLimits`. Writes must commit synchronously, which also makes the preceding claim durable. */
export function limitsOn(runner: Runner): StorageLimits {
  return {
    async read(receiverKeys, now, within) {
      const records = await runner.on(WHAT, within).run("readLimits", { receiverKeys, now });
      return records.map(({ holders, ...record }) => ({
        ...record,
        holders: holders.map(({ id }) => id),
        lapsed: holders.filter(({ isLapsed }) => isLapsed).map(({ id }) => id),
      }));
    },

    async compareAndSet({ receiverKey, version, holders, starts }, within) {
      const write = { receiverKey, expectedVersion: version, holders, starts };
      const written = await runner.on(WHAT, within).run("writeLimits", write);
      return written.length > 0;
    },

    async compareAndSetAll(records, within) {
      const writesByKey = Object.fromEntries(
        records.map(({ receiverKey, version, holders, starts, expiresAtMs = 0 }) => [
          receiverKey,
          { expectedVersion: version, holders, starts, expiresAtMs: Math.ceil(expiresAtMs) },
        ]),
      );
      const written = await runner.on(WHAT, within).run("writeTargetLimits", { writesByKey });
      return new Set(written.map(({ receiverKey }) => receiverKey));
    },
  };
}

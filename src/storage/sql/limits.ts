import type { LimitUsage, StorageLimits } from "../limits.ts";
import { parsed } from "./rows.ts";
import type { Runner } from "./runner.ts";

const WHAT = "apply limits";

type UsageRow = [
  receiverKey: string,
  version: number | null,
  starts: LimitUsage["starts"] | null,
  nowMs: number,
  holders: [id: string, isLapsed: boolean | 0 | 1][],
];

/** Implements `StorageLimits`. Writes must commit synchronously, which also makes the preceding claim durable. */
export function limitsOn(runner: Runner): StorageLimits {
  return {
    async read(receivers, now, within) {
      return (await parsed<UsageRow>(runner.on(WHAT, within).values("readLimits", receivers, now))).map(usageOf);
    },
    async compareAndSet({ receiverKey, version, holders, starts }, within) {
      const usage = [JSON.stringify(holders), JSON.stringify(starts)] as const;
      return (await runner.on(WHAT, within).values("writeLimits", receiverKey, String(version), ...usage)).length > 0;
    },
    async compareAndSetAll(records, within) {
      const entries = records.map((
        { receiverKey, version, holders, starts, expiresAtMs = 0 },
      ) => [receiverKey, { version, holders, starts, expires: Math.ceil(expiresAtMs) }]);
      const json = JSON.stringify(Object.fromEntries(entries));
      return new Set((await runner.on(WHAT, within).values("writeTargetLimits", json)).map(String));
    },
  };
}

function usageOf([receiverKey, version, starts, nowMs, holders]: UsageRow): LimitUsage {
  return {
    receiverKey,
    version: version ?? 0,
    starts: starts ?? [],
    nowMs,
    holders: holders.map(([id]) => id),
    lapsed: holders.filter(([, isLapsed]) => isLapsed).map(([id]) => id),
  };
}

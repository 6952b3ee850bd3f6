import type { LimitRecord, LimitUsage } from "../limits.ts";

type UsageRow = [
  receiverKey: string,
  version: number | null,
  starts: LimitUsage["starts"] | null,
  nowMs: number,
  holders: [id: string, isLapsed: boolean | 0 | 1][],
];

/** Encodes the records of `writeTargetLimits`, by key. */
export function limitRecordsText(records: readonly LimitRecord[]): string {
  return JSON.stringify(
    Object.fromEntries(
      records.map((
        { receiverKey, version, holders, starts, expiresAtMs = 0 },
      ) => [receiverKey, { version, holders, starts, expires: Math.ceil(expiresAtMs) }]),
    ),
  );
}

/** Parses a row of `readLimits`. */
export function limitUsageOf(json: unknown): LimitUsage {
  const [receiverKey, version, starts, nowMs, holders]: UsageRow = JSON.parse(String(json));
  return {
    receiverKey,
    version: version ?? 0,
    starts: starts ?? [],
    nowMs,
    holders: holders.map(([id]) => id),
    lapsed: holders.filter(([, isLapsed]) => isLapsed).map(([id]) => id),
  };
}

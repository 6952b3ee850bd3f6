import type { StorageLimits } from "../limits.ts";
import { limitRecordsText, limitUsageOf } from "../shared/limit_usage.ts";
import type { StorageTransaction } from "../transaction.ts";
import type { Run } from "./drivers/client.ts";
import { stampOrNull } from "./rows.ts";
import type { Statements } from "./statements/statements.ts";

/** `StorageLimits` on Postgres. The runner must commit synchronously, which also makes the preceding claim durable. */
export function postgresLimits(
  { readLimits, writeLimits, writeTargetLimits }: Statements,
  runnerFor: (within: StorageTransaction | undefined) => Run,
): StorageLimits {
  return {
    async read(receivers, now, within) {
      const rows = await runnerFor(within)(readLimits, [JSON.stringify(receivers), stampOrNull(now)]);
      return rows.map(([json]) => limitUsageOf(json));
    },
    async compareAndSet({ receiverKey, version, holders, starts }, within) {
      const parameters = [receiverKey, String(version), JSON.stringify(holders), JSON.stringify(starts)];
      return (await runnerFor(within)(writeLimits, parameters)).length > 0;
    },
    async compareAndSetAll(records, within) {
      const rows = await runnerFor(within)(writeTargetLimits, [limitRecordsText(records)]);
      return new Set(rows.map(([key]) => String(key)));
    },
  };
}

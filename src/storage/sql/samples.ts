import type { Instant } from "../../util/instant.ts";
import { isEventId } from "../../util/uuid.ts";
import type { StorageSamples } from "../samples.ts";

/** One statement per method of `StorageSamples`. Each row of a result is one JSON text. */
export type SampleStatements<Sql> = Readonly<Record<`sample${Capitalize<keyof StorageSamples>}`, Sql>>;

/** Messages with one error are split by id into this many counts, because the examples are the only links to them. */
export const MESSAGE_EXAMPLES = 20;

type Argument = string | number | Instant | null;

/** Implements `StorageSamples` over a backend's statements. */
export function samplesOf<Sql>(
  sql: SampleStatements<Sql>,
  query: (statement: Sql, args: Argument[]) => Promise<readonly unknown[]>,
): StorageSamples {
  async function read<Row>(statement: Sql, ...args: (Argument | undefined)[]): Promise<Row[]> {
    return (await query(statement, args.map((value) => value ?? null))).map((row) => JSON.parse(String(row)));
  }
  return {
    clock: async (now) => (await read<number>(sql.sampleClock, now))[0]!,
    queues: (_size, now, receiverKey) => read(sql.sampleQueues, receiverKey, now),
    deliveryErrors: (receiverKey) => read(sql.sampleDeliveryErrors, receiverKey),
    messageErrors: () => read(sql.sampleMessageErrors),
    outcomes: (receiverKey, { sinceMs, widthMs, count }) =>
      read(sql.sampleOutcomes, receiverKey, sinceMs, widthMs, count),
    head: (receiverKey, size, now) => read(sql.sampleHead, receiverKey, size, now),
    blockedKeys: (receiverKey, size) => read(sql.sampleBlockedKeys, receiverKey, size),
    chain: (id, size) => read(sql.sampleChain, size, id, isEventId(id) ? id : null),
    failures: (receiverKey, size) => read(sql.sampleFailures, receiverKey, size),
    activity: (size) => read(sql.sampleActivity, size),
    messages: (size) => read(sql.sampleMessages, size),
  };
}

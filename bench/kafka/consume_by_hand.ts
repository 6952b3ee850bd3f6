import type { Consumer } from "@platformatic/kafka";
import postgres, { type TransactionSql } from "postgres";
import { COMMIT_EVERY_MS } from "../../src/brokers/kafka/member.ts";
import { completesWithin } from "../../src/util/timeout.ts";
import { processedTableSql, processOnce } from "../contestants/consume_raw.ts";
import { checkConsumed, CONCURRENCY, TIMEOUT_MS, writeRow } from "../contestants/consumer.ts";
import { check } from "../harness/benchmark.ts";
import type { Job } from "../harness/job.ts";
import { type Group, memberOf } from "./group.ts";
import { checkKeyOrder } from "./keys.ts";

/** The offset to commit in one partition. */
interface Position {
  readonly topic: string;
  readonly partition: number;
  readonly offset: bigint;
  readonly leaderEpoch: number;
}

/** Consumes with the client alone, and returns the seconds from the first handler call until it has left its group. */
export async function consumeByHand(group: Group): Promise<number> {
  const { databaseUrl, n } = group;
  await using cleanup = new AsyncDisposableStack();
  const sql = cleanup.adopt(postgres(databaseUrl, { max: CONCURRENCY }), (pool) => pool.end());
  await sql.unsafe(processedTableSql("timestamptz"));
  const ids: number[] = [];
  let startedAt = 0;
  const handler = async (tx: TransactionSql, job: Job): Promise<void> => {
    startedAt ||= performance.now();
    await writeRow(tx, job);
    ids.push(job.id);
  };
  const member = memberOf(group);
  try {
    const consuming = consumeInOrder(member, group, (body) => processOnce(sql, body, handler));
    check(await completesWithin(consuming, TIMEOUT_MS), `${ids.length} of ${n} messages arrived`);
  } finally {
    await member.close(true);
  }
  const seconds = (performance.now() - startedAt) / 1000;
  await checkConsumed(databaseUrl, n, "processed");
  checkKeyOrder(ids, n);
  return seconds;
}

/** Takes all partitions at once, each in order, and commits only the offsets of messages that were taken. */
async function consumeInOrder(
  member: Consumer,
  { topic: { name: topic }, n }: Group,
  take: (body: string) => Promise<void>,
): Promise<void> {
  // The wait for an empty fetch is owed's.
  const stream = await member.consume({ topics: [topic], mode: "earliest", autocommit: false, maxWaitTime: 500 });
  const fail = (error: Error): void => void stream.destroy(error);
  const lastTasks = new Map<number, Promise<void>>();
  const positions = new Map<number, Position>();
  let committing = Promise.resolve();
  const commit = (): Promise<void> =>
    committing = committing.then(async () => {
      if (positions.size > 0) await member.commit({ offsets: [...positions.values()] });
    });
  const timer = setInterval(() => commit().catch(fail), COMMIT_EVERY_MS);
  try {
    let received = 0;
    for await (const { partition, offset, leaderEpoch, value } of stream) {
      const task = (lastTasks.get(partition) ?? Promise.resolve()).then(async () => {
        await take(value.toString());
        positions.set(partition, { topic, partition, offset: offset + 1n, leaderEpoch });
      });
      task.catch(fail);
      lastTasks.set(partition, task);
      if (++received === n) break;
    }
    await Promise.all(lastTasks.values());
  } finally {
    clearInterval(timer);
  }
  await commit();
}

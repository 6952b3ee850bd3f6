import { type Channel, connect } from "amqplib";
import postgres from "postgres";
import { rabbitmqSubscription } from "../../src/brokers/rabbitmq/mod.ts";
import { completesWithin } from "../../src/util/timeout.ts";
import { processedTableSql, processOnce } from "../contestants/consume_raw.ts";
import { consumeSubscription } from "../contestants/consume_subscription.ts";
import { checkConsumed, CONCURRENCY, TIMEOUT_MS, writeRow } from "../contestants/consumer.ts";
import { publishBare } from "../contestants/publish_bare.ts";
import { openRabbitmq, type RabbitmqTransport } from "../contestants/transports.ts";
import { type Benchmark, check, type Contestant } from "../harness/benchmark.ts";
import type { Resources } from "../harness/resources.ts";
import { createUserTables } from "../harness/tables.ts";

/** A queue with n messages, and the database that they are written to. */
interface Backlog {
  readonly n: number;
  readonly transport: RabbitmqTransport;
  readonly channel: Channel;
  readonly databaseUrl: string;
}

/** Returns the seconds from the first message to the last acknowledgement. */
type Consume = (backlog: Backlog) => Promise<number>;

/** Compares a consumer with a plain amqplib loop that keeps its own deduplication table. */
export function consumeRabbitmqBenchmarks(resources: Resources): Benchmark[] {
  const contestant = (name: string, consume: Consume): Contestant => ({
    name,
    async run(n) {
      const brokerUrl = await resources.broker("AMQP_URL");
      await using db = await resources.postgres();
      await using transport = await openRabbitmq(brokerUrl);
      await createUserTables(db.url);
      await publishBare(n, transport.send);
      const connection = await connect(brokerUrl);
      try {
        const channel = await connection.createChannel();
        const seconds = await consume({ n, transport, channel, databaseUrl: db.url });
        // Closing the channel returns any unacknowledged message to the queue.
        await channel.close();
        check(await transport.stored() === 0, `${name} left messages in the queue`);
        return { "per second": n / seconds };
      } finally {
        await connection.close();
      }
    },
  });
  return [{
    name: "consume/rabbitmq",
    description: `a message's id and a business row in a Postgres transaction, ${CONCURRENCY} at once`,
    n: 10_000,
    contestants: [contestant("bare loop", consumeBare), contestant("owed", consumeOwed)],
  }];
}

async function consumeBare({ n, transport, channel, databaseUrl }: Backlog): Promise<number> {
  const sql = postgres(databaseUrl, { max: CONCURRENCY });
  await using _closing = { [Symbol.asyncDispose]: () => sql.end() };
  await sql.unsafe(processedTableSql("timestamptz"));
  const finished = Promise.withResolvers<void>();
  let startedAt = 0;
  let acknowledged = 0;
  await channel.prefetch(CONCURRENCY);
  await channel.consume(transport.queue, (message) => {
    if (message === null) return finished.reject(new Error("The queue was deleted"));
    startedAt ||= performance.now();
    processOnce(sql, message.content.toString(), writeRow).then(() => {
      channel.ack(message);
      if (++acknowledged === n) finished.resolve();
    }).catch(finished.reject);
  });
  check(await completesWithin(finished.promise, TIMEOUT_MS), `${acknowledged} of ${n} messages arrived`);
  const seconds = (performance.now() - startedAt) / 1000;
  await checkConsumed(databaseUrl, n, "processed");
  return seconds;
}

async function consumeOwed({ n, transport: { exchange }, channel, databaseUrl }: Backlog): Promise<number> {
  return (await consumeSubscription(databaseUrl, n, exchange, rabbitmqSubscription(channel, { exchange }))).seconds;
}

import { type Channel, connect } from "amqplib";
import postgres, { type TransactionSql } from "postgres4";
import { consumer, type ConsumerContext, handle, runConsumer } from "../../mod.ts";
import { rabbitmqSubscription } from "../../src/brokers/rabbitmq/mod.ts";
import { completesWithin } from "../../src/util/timeout.ts";
import { processedTableSql } from "../contestants/consume_raw.ts";
import { checkConsumed } from "../contestants/consumer.ts";
import { Fired, storageAt } from "../contestants/owed.ts";
import { publishBare } from "../contestants/publish_bare.ts";
import { openRabbitmq, type RabbitmqTransport } from "../contestants/transports.ts";
import { type Benchmark, check, type Contestant } from "../harness/benchmark.ts";
import type { Job } from "../harness/job.ts";
import type { Resources } from "../harness/resources.ts";
import { createUserTables } from "../harness/tables.ts";

/** Messages at once, which is the default of owed's consumer. */
const CONCURRENCY = 10;
const TIMEOUT_MS = 300_000;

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
    const { event_id: id, payload } = JSON.parse(message.content.toString());
    sql.begin(async (tx) => {
      const { count } = await tx`insert into processed values ('bench', ${id}, now()) on conflict do nothing`;
      if (count === 1) await writeRow(tx, payload);
    }).then(() => {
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
  const storage = storageAt(databaseUrl);
  await using _closing = { [Symbol.asyncDispose]: () => storage.close() };
  await storage.migrate();
  const stop = new AbortController();
  let startedAt = 0;
  let handled = 0;
  const handler = handle(Fired, async (job, ctx: ConsumerContext<TransactionSql>) => {
    startedAt ||= performance.now();
    await writeRow(ctx.client, job);
    if (++handled === n) stop.abort();
  });
  await runConsumer(
    consumer(exchange, { storage, handlers: { [Fired.name]: handler } }),
    rabbitmqSubscription(channel, { exchange }),
    { signal: AbortSignal.any([stop.signal, AbortSignal.timeout(TIMEOUT_MS)]) },
  );
  const seconds = (performance.now() - startedAt) / 1000;
  await checkConsumed(databaseUrl, n, "owed.inbox");
  return seconds;
}

async function writeRow(tx: TransactionSql, { id, note }: Job): Promise<void> {
  await tx`insert into biz values (${id}, ${note})`;
}

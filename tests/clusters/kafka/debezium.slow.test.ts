/** The manual's `decode` example reads what the real Debezium writes. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { createClient } from "@libsql/client";
import postgres from "postgres3";
import { event, handle, runConsumer, type Subscription } from "../../../mod.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { writeExample } from "../../support/doc_module.ts";
import { availablePostgresVersion } from "../../support/postgres_binaries.ts";
import { startPostgres } from "../../support/postgres_server.ts";
import { waitFor } from "../../support/wait_for.ts";
import { platformatic } from "./clients.ts";
import { startDebezium } from "./debezium_connect.ts";
import { sharedKraft } from "./kraft.ts";

const cluster = sharedKraft({ size: 1 });

const STORED = '{"customer": "Zoë 山田", "big": 9007199254740993, "coupon": null, "lines": [{"sku": "a"}]}';
const WITHOUT_NULL = { customer: "Zoë 山田", big: "9007199254740993", lines: [{ sku: "a" }] };
const MODES = [
  { isExpanded: false, valueType: "string", payload: { ...WITHOUT_NULL, coupon: null } },
  // Debezium drops null fields when it expands a payload.
  { isExpanded: true, valueType: "object", payload: WITHOUT_NULL },
];

for (const { isExpanded, valueType, payload } of MODES) {
  it(`handles each of Debezium's rows once, with table.expand.json.payload=${isExpanded}`, async () => {
    const kraft = await cluster();
    const prefix = `${valueType}.`;
    await kraft.createTopic(`${prefix}outbox.event.order`, { partitions: 1 });
    await using database = await startPostgres(availablePostgresVersion(18), "replicated");
    await using cleanup = new AsyncDisposableStack();
    const sql = cleanup.adopt(postgres(database.url, { max: 1 }), (sql) => sql.end());
    await sql`create table outbox (id uuid primary key, aggregatetype text, aggregateid text, type text, payload jsonb)`;
    const expected: unknown[] = [];
    async function insert(key: string): Promise<void> {
      const id = crypto.randomUUID();
      await sql`insert into outbox values (${id}, 'order', ${key}, 'OrderPlaced', ${STORED}::text::jsonb)`;
      expected.push([id, key, payload]);
    }

    await using shipping = await startShipping(platformatic.subscription(kraft.brokers, { prefix }));
    const untilReceived = (count: number) =>
      waitFor(() => shipping.values.length >= count, { what: `${count} records from Debezium` });
    await insert("from the snapshot");
    await using debezium = await startDebezium(kraft, database, {
      "transforms.outbox.table.expand.json.payload": isExpanded,
      "transforms.outbox.route.topic.replacement": `${prefix}outbox.event.\${routedByValue}`,
    });
    await untilReceived(1);
    await insert("from the log");
    await untilReceived(2);
    assert.deepEqual(shipping.values.map((value) => typeof value), [valueType, valueType]);
    assert.deepEqual(shipping.handled, expected);

    await debezium.resendEverything();
    await untilReceived(4);
    const { processed, duplicate, dead } = await shipping.stop();
    assert.deepEqual(shipping.handled, expected);
    assert.deepEqual([processed, duplicate, dead], [2, shipping.values.length - 2, 0]);
  });
}

/** Runs the manual's consumer. */
async function startShipping(kafka: Subscription) {
  using example = writeExample("docs/reference/formats.md", "Other envelopes");
  const { shipping } = await import(example.path);
  const storage = libsqlStorage(createClient({ url: ":memory:" }));
  await storage.migrate();
  const handled: unknown[] = [];
  /** The value of each record whose outcome is recorded. */
  const values: unknown[] = [];
  const recording: Subscription = {
    name: kafka.name,
    run: (queues, receive, options) =>
      kafka.run(queues, async (message) => {
        await receive(message);
        values.push(JSON.parse(new TextDecoder().decode(message.body)));
      }, options),
  };
  const onOrder = handle(event("order"), (payload, { messageId, key }) => void handled.push([messageId, key, payload]));
  const stopping = new AbortController();
  const running = runConsumer(shipping(storage, onOrder), recording, { signal: stopping.signal });
  function stop(): typeof running {
    stopping.abort();
    return running;
  }
  return { handled, values, stop, [Symbol.asyncDispose]: async () => void await stop() };
}

/** Kafka's own console tools as the other party. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createClient } from "@libsql/client";
import {
  type Broker,
  consumer,
  createOutbox,
  deliverPending,
  event,
  fire,
  handle,
  publish,
  runConsumer,
} from "../../../mod.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { message, send, worker } from "../../brokers/suite.ts";
import { waitFor } from "../../support/wait_for.ts";
import { type KafkaClient, openPlace, type Place } from "./clients.ts";
import { consoleConsume, consoleProduce, type PrintedRecord } from "./console_tools.ts";
import { sharedKraft } from "./kraft.ts";

const OrderPlaced = event<{ customer: string }>("order.placed", { key: ({ customer }) => `for ${customer}` });
const PAYLOAD = { customer: "Zoë 山田 🙂" };
const KEY = `for ${PAYLOAD.customer}`;

/** With a power of two, a client that treats the hash's sign differently from Java would still agree with it. */
const ODD_PARTITIONS = 7;
/** They have every length modulo 4, since the hash reads four bytes at a time, and bytes with the high bit set. */
const KEYS = ["order-", "", "Zoë ", "注文", "🙂"].flatMap((stem) =>
  Array.from({ length: 40 }, (_, n) => n % 2 === 0 ? `${stem}${n ** 3}` : `${n ** 3}${stem}`)
);

export function consoleSuite(client: KafkaClient): void {
  describe(`Kafka's console tools and ${client.name}`, () => {
    const cluster = sharedKraft({ size: 1 });

    async function open(partitions = 1): Promise<Place> {
      const kraft = await cluster();
      const place = openPlace(client, kraft.brokers);
      await kraft.createTopic(place.topic, { partitions });
      return place;
    }

    it("the console consumer reads the key, headers and value of each format", async () => {
      await using place = await open();
      const ids = [];
      for (const format of ["envelope", "cloudevents", "cloudevents-binary"] as const) {
        ids.push(await publishOne(place.broker, format));
      }
      await send(place.broker, message("no key"));
      const records = await consoleConsume(await cluster(), place.topic, 4);
      assert.deepEqual(records.map(({ key }) => key), [KEY, KEY, KEY, null]);
      assert.deepEqual(records.slice(0, 3).map(({ headers }) => headers["message-id"]), ids);

      const [envelope, structured, binary] = records as [PrintedRecord, PrintedRecord, PrintedRecord];
      const { event_id, topic, aggregate_id, payload } = JSON.parse(envelope.value!);
      assert.equal(envelope.headers["content-type"], "application/json");
      assert.deepEqual([event_id, topic, aggregate_id, payload], [ids[0], "order.placed", KEY, PAYLOAD]);

      const { specversion, id, data } = JSON.parse(structured.value!);
      assert.match(structured.headers["content-type"]!, /^application\/cloudevents\+json/);
      assert.deepEqual([specversion, id, data], ["1.0", ids[1], PAYLOAD]);

      // The Kafka binding has plain UTF-8 where the HTTP binding has percent signs.
      const { ce_specversion, ce_id, ce_type, ce_source, ce_subject, "content-type": contentType } = binary.headers;
      assert.deepEqual(
        [ce_specversion, ce_id, ce_type, ce_source, ce_subject, contentType, JSON.parse(binary.value!)],
        ["1.0", ids[2], "order.placed", "/shop", KEY, "application/json", PAYLOAD],
      );
      assert.deepEqual(Object.keys(binary.headers).filter((name) => name.startsWith("ce-")), []);
    });

    it("a subscription gets the console producer's keys, headers and values, also missing ones", async () => {
      await using place = await open();
      await consoleProduce(await cluster(), place.topic, [
        { key: KEY, headers: { "message-id": "17", "X-Note": "Zoë" }, value: "山田" },
        { key: null, headers: {}, value: "bare" },
        { key: "", headers: { empty: "" }, value: "" },
        { key: "tombstone", headers: {}, value: null },
      ]);
      await using one = await worker(place, "search");
      await waitFor(() => one.taken.length >= 4, { what: "the records" });
      assert.deepEqual(
        one.taken.map(({ id, key, headers, body }) => [id, key, headers, new TextDecoder().decode(body)]),
        [
          ["17", KEY, { "message-id": "17", "x-note": "Zoë" }, "山田"],
          [null, null, {}, "bare"],
          [null, "", { empty: "" }, ""],
          [null, "tombstone", {}, ""],
        ],
      );
    });

    it("a consumer handles the console producer's envelope and CloudEvents, past a line of text", async () => {
      await using place = await open();
      const ids = [crypto.randomUUID(), crypto.randomUUID()];
      const attributes = { specversion: "1.0", source: "/dépôt", type: "order.placed" };
      const binaryHeaders = Object.entries({ ...attributes, id: "17" }).map(([name, text]) => [`ce_${name}`, text]);
      await consoleProduce(await cluster(), place.topic, [
        { key: KEY, headers: {}, value: JSON.stringify({ event_id: ids[0], topic: "order.placed", payload: PAYLOAD }) },
        { key: null, headers: {}, value: "hello" },
        { key: KEY, headers: {}, value: JSON.stringify({ ...attributes, id: ids[1], data: PAYLOAD }) },
        { key: KEY, headers: Object.fromEntries(binaryHeaders), value: JSON.stringify(PAYLOAD) },
      ]);
      const { handled, counts } = await consumeUntilHandled(place, 3);
      assert.deepEqual(handled, [...ids, "/dépôt 17"].map((id) => [id, KEY, PAYLOAD]));
      assert.deepEqual([counts.processed, counts.dead], [3, 1]);
    });

    it("each key lands on the partition that Java's producer chooses", async () => {
      const kraft = await cluster();
      await using place = await open(ODD_PARTITIONS);
      await consoleProduce(kraft, place.topic, KEYS.map((key) => ({ key, headers: {}, value: '"java"' })));
      await send(place.broker, ...KEYS.map((key) => message("owed", { key })));
      const records = await consoleConsume(kraft, place.topic, 2 * KEYS.length);
      const partitionsOf = (sender: string) =>
        new Map(records.filter(({ value }) => value === `"${sender}"`).map(({ key, partition }) => [key, partition]));
      const java = partitionsOf("java");
      assert.deepEqual([java.size, new Set(java.values()).size], [KEYS.length, ODD_PARTITIONS]);
      assert.deepEqual(partitionsOf("owed"), java);
    });
  });
}

/** Fires and publishes an event, and returns its id. */
async function publishOne(broker: Broker, format: "envelope" | "cloudevents" | "cloudevents-binary") {
  const options = format === "envelope" ? {} : { format, source: "/shop" };
  const storage = libsqlStorage(createClient({ url: ":memory:" }));
  await using outbox = createOutbox({ storage, receivers: [publish(broker, OrderPlaced, options)] });
  await storage.migrate();
  const id = await outbox.transaction((tx) => fire(tx, OrderPlaced(PAYLOAD)));
  await deliverPending(outbox);
  return id;
}

async function consumeUntilHandled(place: Place, count: number) {
  const storage = libsqlStorage(createClient({ url: ":memory:" }));
  await storage.migrate();
  const handled: unknown[] = [];
  const onOrder = handle(OrderPlaced, (payload, { messageId, key }) => void handled.push([messageId, key, payload]));
  const search = consumer("search", { storage, handlers: { "order.placed": onOrder } });
  const stop = new AbortController();
  const running = runConsumer(search, await place.subscription(), { signal: stop.signal });
  await Promise.race([running, waitFor(() => handled.length >= count, { what: "the handler" })])
    .finally(() => stop.abort());
  return { handled, counts: await running };
}

/** Numbered messages, and what became of them, for the tests that every client meets. */
import assert from "node:assert/strict";
import type { Subscription } from "../../../mod.ts";
import { waitFor } from "../../support/wait_for.ts";
import { message, untilSent, type Worker } from "../../brokers/suite.ts";
import { type ClientOptions, type KafkaClient, openPlace, type Place } from "./clients.ts";
import type { Kraft, TopicOptions } from "./kraft.ts";

export function range(from: number, until: number): number[] {
  return Array.from({ length: until - from }, (_, n) => from + n);
}

/** Opens a place whose topic exists. */
export async function placeWithTopic(
  client: KafkaClient,
  kafka: Kraft,
  topic: TopicOptions = {},
  options?: ClientOptions,
): Promise<Place> {
  const place = openPlace(client, kafka.brokers, options);
  await kafka.createTopic(place.topic, topic);
  return place;
}

/** Publishes each number under a key of its own, in order. */
export async function publishNumbers({ broker }: Place, numbers: readonly number[]): Promise<void> {
  for (const n of numbers) await untilSent(broker, message(n, { key: `k${n}` }));
}

/** The different numbers that the workers have received, in ascending order. */
export function received(...workers: Worker[]): number[] {
  return [...new Set(workers.flatMap(({ bodies }) => bodies as number[]))].toSorted((a, b) => a - b);
}

/** Waits until the workers have received these numbers, and fails if they have received others. */
export async function expectReceived(numbers: readonly number[], ...workers: Worker[]): Promise<void> {
  const missing = () => numbers.filter((n) => !received(...workers).includes(n));
  await waitFor(() => missing().length === 0, { what: "the messages", everyMs: 100 }).catch(() => {});
  assert.deepEqual(received(...workers), numbers);
}

/** The place's subscriptions, and each cause of an outage that they report. Null ends an outage. */
export function withOutages(place: Place): Pick<Place, "subscription"> & { readonly outages: (string | null)[] } {
  const outages: (string | null)[] = [];
  const onOutage = (cause: string | null) => void outages.push(cause);
  return {
    outages,
    async subscription(): Promise<Subscription> {
      const inner = await place.subscription();
      return { ...inner, run: (queues, receive, options) => inner.run(queues, receive, { ...options, onOutage }) };
    },
  };
}

/** The group of the worker named `search`. */
export function groupOf({ prefix }: Place): string {
  return `${prefix}search.order.placed`;
}

/** Waits until the group of `search` has committed this offset in the first partition. */
export async function untilCommitted(kafka: Kraft, place: Place, offset: number): Promise<void> {
  await kafka.administer((admin) =>
    waitFor(async () => {
      const [topic] = await admin.fetchOffsets({ groupId: groupOf(place), topics: [place.topic] });
      return Number(topic?.partitions.find(({ partition }) => partition === 0)?.offset) >= offset;
    }, { what: `offset ${offset} to be committed`, everyMs: 200 })
  );
}

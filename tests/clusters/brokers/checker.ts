import assert from "node:assert/strict";
import type { Application } from "./application.ts";
import type { Cluster } from "./cluster.ts";
import { keyOf } from "./event.ts";

/** A consumer's default `concurrency`, and so the most messages that can be on their way to it. */
const MAX_IN_FLIGHT = 10;

/** The losses that the guide puts down to the cluster itself. */
export interface Allowances {
  /** The events that the broker may lack. */
  readonly unreplicated?: ReadonlySet<number>;
  /** Whether the cluster has been without its majority; see `Cluster.skipping`. */
  readonly hasLostMajority: boolean;
}

/**
 * Stops firing, lets the application finish on the repaired cluster, and checks the guarantees against what the broker
 * holds.
 */
export async function checkGuarantees(
  application: Application,
  cluster: Cluster,
  { unreplicated, hasLostMajority }: Allowances,
): Promise<void> {
  await application.stopFiring();
  const fired = Array.from({ length: application.fired }, (_, index) => index + 1);
  const isOwed = ({ status }: { status: string }) => ["pending", "claimed", "failed"].includes(status);
  await application.until("every delivery to settle", async () => !(await application.deliveries()).some(isOwed));
  assert.deepEqual(
    (await application.deliveries()).map(({ status, attempts }) => `${status} at attempt ${attempts}`),
    fired.map(() => "succeeded at attempt 1"),
  );

  await cluster.untilHealthy(application.topic);
  const copies = (await cluster.read(application.topic)).map((body): number => JSON.parse(body).payload.n);
  const stored = new Set(copies);
  assert.deepEqual(
    fired.filter((n) => !stored.has(n) && !unreplicated?.has(n)),
    [],
    "the broker lacks confirmed events",
  );
  for (const numbers of Map.groupBy(stored, keyOf).values()) {
    assert.deepEqual(numbers, numbers.toSorted((a, b) => a - b), "the broker has a key's events out of order");
  }

  const unhandled = async () => stored.difference(new Set(await application.handled()));
  const { skipping } = cluster;
  if (skipping && hasLostMajority) {
    const untilDrained = () =>
      application.until("the broker to deliver everything", () => skipping.isDrained(application.topic));
    await untilDrained();
    const skipped = await unhandled();
    assert.ok(skipped.size <= MAX_IN_FLIGHT, `the consumer never got ${[...skipped]}`);
    assert.match(application.logOf("consumer"), /can skip messages after an election or an outage/);
    await skipping.redeliver(application.topic);
    await untilDrained();
  }
  await application.until("every stored event to be handled", async () => (await unhandled()).size === 0);
  const handled = await application.handled();
  assert.deepEqual(handled, [...new Set(handled)], "the consumer wrote twice for one event");
  const { sql, schema } = application.database;
  const failed = await sql`select status, attempts from ${sql(schema)}.inbox where status = 'dead' or attempts > 1`;
  assert.deepEqual([...failed], [], "a message is dead, or has used an attempt");
}

import assert from "node:assert/strict";
import type { Application } from "./application.ts";
import type { Cluster } from "./cluster.ts";
import { keyOf } from "./event.ts";

/**
 * Stops firing, lets the application finish on the repaired cluster, and checks the guarantees against what the broker
 * holds.
 *
 * @param mayBeLost whether the guide allows the cluster itself to lose this event
 */
export async function checkGuarantees(
  application: Application,
  cluster: Cluster,
  mayBeLost: (n: number) => boolean = () => false,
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
  assert.deepEqual(fired.filter((n) => !stored.has(n) && !mayBeLost(n)), [], "the broker lacks confirmed events");
  for (const numbers of Map.groupBy(stored, keyOf).values()) {
    assert.deepEqual(numbers, numbers.toSorted((a, b) => a - b), "the broker has a key's events out of order");
  }

  await application.until(
    "every stored event to be handled",
    async () => stored.isSubsetOf(new Set(await application.handled())),
  );
  const handled = await application.handled();
  assert.deepEqual(handled, [...new Set(handled)], "the consumer wrote twice for one event");
  const { sql, schema } = application.database;
  const failed = await sql`select status, attempts from ${sql(schema)}.inbox where status = 'dead' or attempts > 1`;
  assert.deepEqual([...failed], [], "a message is dead, or has used an attempt");
}

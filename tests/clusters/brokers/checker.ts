import assert from "node:assert/strict";
import type { Application } from "./application.ts";
import type { Cluster } from "./cluster.ts";
import { keyOf } from "./event.ts";

/** The losses that the guide puts down to the cluster itself. */
export interface Allowances {
  /** How many events may be missing from the replica that is read, by the test or by the consumer. */
  readonly divergence: number;
}

/** Checks the guarantees against what the repaired broker holds. The application must have finished publishing. */
export async function checkGuarantees(
  application: Application,
  cluster: Cluster,
  { divergence }: Allowances,
): Promise<void> {
  const fired = Array.from({ length: application.fired }, (_, index) => index + 1);
  assert.deepEqual(
    (await application.deliveries()).map(({ status, attempts }) => `${status} at attempt ${attempts}`),
    fired.map(() => "succeeded at attempt 1"),
  );

  await cluster.untilHealthy(application.topic);
  const copies = (await cluster.read(application.topic)).map((body): number => JSON.parse(body).payload.n);
  const stored = new Set(copies);
  const lost = fired.filter((n) => !stored.has(n));
  assert.ok(lost.length <= divergence, `the broker lacks the confirmed events ${lost}`);
  for (const numbers of Map.groupBy(stored, keyOf).values()) {
    assert.deepEqual(numbers, numbers.toSorted((a, b) => a - b), "the broker has a key's events out of order");
  }

  const unhandled = async () => stored.difference(new Set(await application.handled()));
  await application.until("every stored event to be handled", async () => (await unhandled()).size <= divergence);
  const handled = await application.handled();
  assert.deepEqual(handled, [...new Set(handled)], "the consumer wrote twice for one event");
  const { sql, schema } = application.database;
  const failed = await sql`select status, attempts from ${sql(schema)}.inbox where status = 'dead' or attempts > 1`;
  assert.deepEqual([...failed], [], "a message is dead, or has used an attempt");
}

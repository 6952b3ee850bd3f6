import assert from "node:assert/strict";
import type { Deployment } from "./deployment.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

/**
 * Asserts that each committed event exists once, with one successful delivery per receiver and exactly one effect. The
 * only other events allowed are those whose commit outcome is unknown.
 */
export async function requireInvariants(
  here: Deployment,
  committed: readonly number[],
  perhaps: readonly number[] = [],
): Promise<void> {
  const events = await backendOf(here.outbox.storage).findEvents({ name: "journey.work" });
  const numberOf = new Map(events.map(({ id, payload }) => [id, (JSON.parse(payload) as { n: number }).n]));
  const numbers = [...numberOf.values()].sort((a, b) => a - b);
  assert.equal(new Set(numbers).size, numbers.length, "A piece of work is there twice");
  const there = new Set(numbers);
  assert.deepEqual(committed.filter((n) => !there.has(n)), [], "Committed work is lost");
  const allowed = new Set([...committed, ...perhaps]);
  assert.deepEqual(numbers.filter((n) => !allowed.has(n)), [], "Work is there that was never committed");
  for (const receiver of ["reserve", "mail"]) {
    const rows = await here.rows(receiver);
    const owned = rows.map(({ eventId }) => numberOf.get(eventId)!).sort((a, b) => a - b);
    assert.deepEqual(owned, numbers, `Each event has one delivery for ${receiver}`);
    const others = rows.filter(({ status }) => status !== "succeeded");
    assert.deepEqual(others.map(({ status, lastError }) => `${status} ${lastError}`), [], `${receiver} is not done`);
  }
  const effects = (await here.query("select n from effects order by n")).map(({ n }) => Number(n));
  assert.deepEqual(effects, numbers, "Each effect is there once");
}

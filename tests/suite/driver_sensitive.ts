import { env } from "node:process";
import type { StorageHarness } from "./storage/harness.ts";

/** Topics that share a transaction with user code, convert values, or depend on how connections are pooled. */
export const DRIVER_SENSITIVE = {
  outbox: [
    "firing",
    "savepoints",
    "nesting",
    "payloads",
    "dedupe",
    "unawaited fires",
    "firing outside a transaction",
    "joining",
    "two databases",
    "plain producers",
    "round trips",
    "inline receivers",
    "on-commit receivers",
    "eager receivers",
    "after the commit",
    "outcomes",
    "rejected outcomes",
    "control errors",
    "ctx.transaction",
    "exactly-once writes",
    "ctx.acknowledge",
    "batches",
    "timeouts",
    "failures after the lease",
    "deliverPending in a transaction",
    "tests that roll back",
    "resetOutbox",
    "the relay",
    "ordered receivers",
    "listDeliveries",
    "deferred backlogs",
    "erase",
    "cancel by key",
    "dismiss",
    "unknown names",
    "the steps of a prune",
    "pruning after a late failure",
    "pruning undelivered work",
    "orphans",
    "applications that share tables",
  ],
  consuming: ["deduplication", "failure handling", "exact values", "work outside of the database"],
  storage: [
    "append",
    "claim",
    "handOver",
    "settleWithin",
    "acknowledge",
    "acknowledgeAll",
    "values",
    "transactions",
    "wake",
  ],
} as const satisfies Record<string, readonly string[]>;

const TOPICS = new Set<string>(Object.values(DRIVER_SENSITIVE).flat());

/** Whether a harness runs a topic. The runner's `--all` runs every topic on every harness. */
export function runsTopic({ isSecondary }: StorageHarness, topic: string): boolean {
  return !isSecondary || TOPICS.has(topic) || env.OWED_TEST_REPEATS !== undefined;
}

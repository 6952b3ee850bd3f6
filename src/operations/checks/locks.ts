import type { Core } from "../../core.ts";
import { CONSUMER_TABLES, type TableLock } from "../../storage/waits.ts";
import { realSleep } from "../../util/clock.ts";
import { completesWithin } from "../../util/timeout.ts";
import { describeLocks, LOCK_HINT } from "../inspect/table_locks.ts";
import { type Finding, OVERDUE_MS } from "./finding.ts";
import type { Instant } from "../../util/instant.ts";
import { currentTime } from "../monitor/monitoring.ts";

/** A lock that ends within this time, as that of most migrations does, is waited for and not reported. */
const BRIEF_LOCK_MS = 5_000;
const POLL_MS = 250;

/** The findings that a lock causes, by keeping relays from claiming and from writing their heartbeats. */
const SYMPTOMS: readonly string[] = ["W003", "W006"];

/** Waits briefly for locks on the outbox's tables to end, and returns those that remain. */
export async function lastingLocks({ storage }: Core, signal: AbortSignal | undefined): Promise<TableLock[]> {
  const until = performance.now() + BRIEF_LOCK_MS;
  while (true) {
    const locks = await storage.operations.tableLocks();
    if (locks.length === 0 || performance.now() >= until) return locks;
    await realSleep(POLL_MS, signal);
    signal?.throwIfAborted();
  }
}

/** Reports the locks in place of their symptoms. The finding is a warning only if one of those was. */
export async function withLockFinding(
  core: Core,
  locks: readonly TableLock[],
  findings: Finding[],
  now: Instant | undefined,
): Promise<Finding[]> {
  const symptoms = findings.filter(({ id }) => SYMPTOMS.includes(id));
  const replacing = (replaced: readonly Finding[], what: string): Finding[] => [
    ...findings.filter((finding) => !replaced.includes(finding)),
    { id: "D008", level: replaced.some(({ level }) => level !== "info") ? "warning" : "info", what, hint: LOCK_HINT },
  ];
  if (locks.length > 0) {
    const stopsRelays = locks.some(({ table }) => !CONSUMER_TABLES.includes(table));
    const skipped = locks.some(({ blocksCheck }) => blocksCheck) ? ", so some checks were not run" : "";
    return replacing(stopsRelays ? symptoms : [], describeLocks(locks) + skipped);
  }
  // After an error, such as a missing migration, the deliveries may not be readable.
  if (findings.some(({ level }) => level === "error") || !await isWriteLocked(core, now)) return findings;
  return replacing(symptoms, "deliveries wait because the database is locked by another transaction");
}

/** A single-writer database has one lock, which shows only to a transaction that asks for it. Asks if work is late. */
async function isWriteLocked(core: Core, now: Instant | undefined): Promise<boolean> {
  const { storage } = core;
  if (!storage.capabilities.singleWriter) return false;
  const { oldestOwedSince } = await storage.health(now);
  if (oldestOwedSince === null || ((now ?? currentTime(core)) - oldestOwedSince) / 1000n < OVERDUE_MS) return false;
  // A prompt refusal, as from a read-only file, is not a lock.
  return !await completesWithin(storage.transaction(() => Promise.resolve()).catch(() => {}), BRIEF_LOCK_MS);
}

import type { Core } from "../../core.ts";
import { CONSUMER_TABLES } from "../../storage/contract/inbox.ts";
import type { TableLock } from "../../storage/sql/backend_queries/reads.ts";
import { realSleep } from "../../util/clock.ts";
import { completesWithin } from "../../util/timeout.ts";
import { describeLocks, LOCK_HINT } from "../inspect/table_locks.ts";
import { type Finding, OVERDUE_MS } from "./finding.ts";
import type { Instant } from "../../util/instant.ts";
import { currentTime } from "../monitor/monitoring.ts";
import { DatabaseUnreachable } from "../../errors.ts";
import { rejectionScope } from "../../storage/connection/errors.ts";
import { logger } from "../../util/log.ts";
import { checkQueries } from "./queries.ts";
import { monitorQueries } from "../monitor/queries.ts";
import type { Backend } from "../../storage/contract/backend.ts";

const log = logger(["storage"]);

/** A lock that ends within this time, as that of most migrations does, is waited for and not reported. */
const BRIEF_LOCK_MS = 5_000;
const POLL_MS = 250;

/** The findings that a lock causes, by keeping relays from claiming and from writing their heartbeats. */
const SYMPTOMS: readonly string[] = ["W003", "W006"];

/** Waits briefly for locks on the outbox's tables to end, and returns those that remain. */
export async function lastingLocks(storage: Backend, signal: AbortSignal | undefined): Promise<TableLock[]> {
  const until = performance.now() + BRIEF_LOCK_MS;
  while (true) {
    const locks = await storage.queries(checkQueries).tableLocks().catch((error) => {
      // A hardened server may deny access to its list of locks.
      if (rejectionScope(error) !== undefined) return [];
      throw error;
    });
    if (locks.length === 0 || performance.now() >= until) return locks;
    await realSleep(POLL_MS, signal);
    signal?.throwIfAborted();
  }
}

/**
 * Runs the checks, which wait for locks: a verdict without them could let a bad deployment pass. Says why they wait,
 * and names the locks in the error if they time out.
 */
export async function namingLocks(
  storage: Backend,
  locks: readonly TableLock[],
  check: () => Promise<Finding[]>,
): Promise<Finding[]> {
  if (!locks.some(({ blocksCheck }) => blocksCheck)) return await check();
  log.warn(`the check may have to wait, because {what}. ${LOCK_HINT}`, { what: describeLocks(locks) });
  try {
    return await check();
  } catch (error) {
    if (!(error instanceof DatabaseUnreachable)) throw error;
    const remaining = await storage.queries(checkQueries).tableLocks().catch(() => []);
    // The same error is thrown, because callers test its class and code.
    if (remaining.length > 0) error.message = `Cannot check the outbox: ${describeLocks(remaining)}. ${LOCK_HINT}`;
    throw error;
  }
}

/** Whether reading the consumers' tables could wait for a lock. */
export async function isInboxLocked(storage: Backend): Promise<boolean> {
  return (await storage.queries(checkQueries).tableLocks()).some(blocksMessages);
}

function blocksMessages({ table, blocksCheck }: TableLock): boolean {
  return blocksCheck && CONSUMER_TABLES.includes(table);
}

/** Reports the locks in place of their symptoms. The finding is a warning only if one of those was. */
export async function withLockFinding(
  core: Pick<Core, "storage" | "clock">,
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
    const skipped = locks.some(blocksMessages) ? ", so messages were not checked" : "";
    return replacing(stopsRelays ? symptoms : [], describeLocks(locks) + skipped);
  }
  // After an error, such as a missing migration, the deliveries may not be readable.
  if (findings.some(({ level }) => level === "error") || !await isWriteLocked(core, now)) return findings;
  return replacing(symptoms, "deliveries wait because the database is locked by another transaction");
}

/** A single-writer database has one lock, which shows only to a transaction that asks for it. Asks if work is late. */
async function isWriteLocked(core: Pick<Core, "storage" | "clock">, now: Instant | undefined): Promise<boolean> {
  const { storage } = core;
  if (!storage.capabilities.singleWriter) return false;
  const { oldestOwedSince } = await storage.queries(monitorQueries).health(now);
  if (oldestOwedSince === null || ((now ?? currentTime(core.clock)) - oldestOwedSince) / 1000n < OVERDUE_MS) {
    return false;
  }
  // A prompt refusal, as from a read-only file, is not a lock.
  return !await completesWithin(storage.transaction(() => Promise.resolve()).catch(() => {}), BRIEF_LOCK_MS);
}

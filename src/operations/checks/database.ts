import type { HeldSnapshot, TableBloat } from "../../storage/sql/backend_queries/reads.ts";
import type { Inspection } from "./queries.ts";
import { type Finding, formatDuration } from "./finding.ts";
import { owedCommand } from "../../util/command_line.ts";

/** Warning thresholds. */
const LIMITS = {
  /** Age of an open transaction. A receiver's transaction ends at its timeout, 5 minutes by default. */
  heldMs: 10 * 60_000,
  /** Replication slot lag, in transactions. */
  slotTransactions: 1_000_000,
  /** Dead rows of one table, if they outnumber the live ones. */
  bloat: 100_000,
  /** Fraction of the notification queue in use. Once it is full, commits that notify fail. */
  queueUsage: 0.25,
  /** How far this process's clock may be from the database's. */
  clockMs: 5_000,
} as const;

/** Applies to a healthy MySQL server too, because most users may not see what reads its binary log. */
export const XA_NOTE: Finding = {
  id: "D006",
  level: "info",
  what: "outbox.transaction, ctx.transaction() and consumers' handlers write XA transactions to the binary log",
  hint: "MySQL supports no replication filters with XA; if you use change data capture, check that it reads XA",
};

/** Measurements taken by the client. */
interface ClientMeasurements {
  /** Whether LISTEN works; null if it is not needed. */
  readonly receivesNotifications: boolean | null;
  /** Local time before and after the inspection, in milliseconds. Absent if the database's clock was not read. */
  readonly startedAt?: number;
  readonly finishedAt?: number;
}

/** Finds problems in the database's schema and state. */
export function databaseFindings(
  inspection: Inspection,
  { receivesNotifications, startedAt, finishedAt }: ClientMeasurements,
): Finding[] {
  const { missing, invalidIndexes, heldSnapshots, bloat, notifyQueueUsage } = inspection;
  const findings: Finding[] = missing.map((part) => ({
    id: "S001",
    level: "error",
    what: `the ${part} is missing, though the migration that makes it was applied`,
    hint: `Recreate it from \`${owedCommand("migrate", "--print")}\`; the schema was changed manually`,
  }));
  for (const index of invalidIndexes) {
    findings.push({
      id: "S002",
      level: "error",
      what: `the index ${index} cannot be used: its build failed or has not ended`,
      // Without its schema, the name would find nothing, or another schema's index.
      hint: "Wait for the build, or rebuild it, with the outbox's schema for SCHEMA: " +
        `reindex index concurrently SCHEMA."${index.replaceAll('"', '""')}"`,
    });
  }
  for (const { table, isPublished } of inspection.withoutReplicaIdentity ?? []) {
    findings.push({
      id: "S003",
      level: isPublished ? "error" : "warning",
      what: `the table ${table} has no replica identity: updates and deletes ` +
        (isPublished ? "fail because it is published" : "will fail once it is published"),
      hint: `Run: alter table ${table} replica identity full`,
    });
  }
  findings.push(...(heldSnapshots ?? []).filter(isHeldTooLong).map(heldFinding));
  findings.push(...(bloat ?? []).filter(isFarBehind).map(deadFinding));
  if ((notifyQueueUsage ?? 0) > LIMITS.queueUsage) {
    findings.push({
      id: "D003",
      level: "warning",
      what: `the notification queue is ${Math.round(notifyQueueUsage! * 100)} % full`,
      hint: "A listening session has a long-running transaction; end it before notifications fail",
    });
  }
  if (receivesNotifications === false) {
    findings.push({
      id: "D004",
      level: "warning",
      what: "LISTEN receives no notifications, as behind a pooler in transaction mode: relays only poll",
      hint: 'Give the relay a direct connection, or set wake: "poll" and accept the poll\'s delay',
    });
  }
  const offMs = startedAt === undefined || finishedAt === undefined
    ? 0
    : clockOffset(Number(inspection.now / 1000n), startedAt, finishedAt);
  if (Math.abs(offMs) > LIMITS.clockMs) {
    findings.push({
      id: "D005",
      level: "warning",
      what: `this process's clock is ${formatDuration(Math.abs(offMs))} ${
        offMs > 0 ? "behind" : "ahead of"
      } the database's`,
      hint: "Synchronise it; deliveries use the database's clock, but receivers and logs use the local one",
    });
  }
  if (inspection.logsXa) findings.push(XA_NOTE);
  return findings;
}

/** How far the database's clock is ahead, excluding any difference that query latency could explain. */
function clockOffset(database: number, startedAt: number, finishedAt: number): number {
  return database < startedAt ? database - startedAt : Math.max(0, database - finishedAt);
}

function isHeldTooLong({ heldMs, transactions }: HeldSnapshot): boolean {
  return heldMs === null ? transactions > LIMITS.slotTransactions : heldMs > LIMITS.heldMs;
}

function heldFinding({ by, name, heldMs, transactions }: HeldSnapshot): Finding {
  const hints = {
    transaction: "End it (pg_terminate_backend), and set idle_in_transaction_session_timeout",
    "prepared transaction": "Commit it or roll it back by its id; it never ends automatically",
    "replication slot": "Bring the standby up to date, or drop the slot",
  };
  const since = heldMs === null ? `for ${transactions} transactions` : `for ${formatDuration(heldMs)}`;
  return {
    id: "D001",
    level: "warning",
    what: `the ${by} ${name} has kept dead rows from being removed ${since}; they slow down every claim`,
    hint: hints[by],
  };
}

function isFarBehind({ dead, live }: TableBloat): boolean {
  return dead > LIMITS.bloat && dead > live;
}

function deadFinding({ table, dead, live }: TableBloat): Finding {
  return {
    id: "D002",
    level: "warning",
    what: `the table ${table} has ${dead} dead rows beside ${live} live ones: autovacuum is far behind`,
    hint: "Check whether it is blocked (D001), or held back by a long transaction on a standby with " +
      "hot_standby_feedback on; otherwise vacuum the table and give autovacuum more workers",
  };
}

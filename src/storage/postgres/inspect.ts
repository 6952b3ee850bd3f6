import type { Instant } from "../../util/instant.ts";
import { DatabaseUnreachable } from "../../errors.ts";
import { expectedSchemaObjects } from "../shared/migrations.ts";
import type { HeldSnapshot, Inspection } from "../operations.ts";
import type { Migration } from "../storage.ts";
import type { Parameter, Row, Statement } from "./drivers/client.ts";
import type { Connections } from "./connection/connections.ts";
import { isConnectionLoss } from "./drivers/errors.ts";
import { quoted } from "./identifiers.ts";
import { instant, stampOrNull } from "./rows.ts";
import type { Statements } from "./statements/statements.ts";
import { settlesWithin } from "./connection/timers.ts";

/** Collects the database facts that `check` diagnoses, apart from those about receivers. */
export async function inspect(
  connections: Connections<unknown>,
  statements: Statements,
  schema: string,
  migrations: readonly Migration[],
  now: Instant | undefined,
): Promise<Omit<Inspection, "owing" | "announced">> {
  const query = (statement: Statement, parameters: readonly Parameter[] = []): Promise<readonly Row[]> =>
    connections.onWorkPool("inspect the database", statement, parameters, connections.longTimeoutMs);
  const at = stampOrNull(now);
  const [currentTime] = await query(statements.currentTime, [at]);
  const drawn = new Map(
    (await query(statements.drawn, [schema])).map(([part, usable]) => [String(part), String(usable) === "true"]),
  );
  const held = await query(statements.heldSnapshots, [at]);
  const dead = await query(statements.deadRows, [schema]);
  const unidentified = await query(statements.withoutReplicaIdentity, [schema]);
  const expected = expectedOf(migrations);
  return {
    now: instant(currentTime![0]),
    missing: expected.filter((part) => !drawn.has(part)),
    invalidIndexes: [...drawn].filter(([, usable]) => !usable).map(([part]) => part.replace("index ", "")).sort(),
    // The schema may also hold the application's tables.
    withoutReplicaIdentity: unidentified.filter(([table]) => expected.includes(`table ${table}`))
      .map(([table, isPublished]) => ({
        table: `${quoted(schema)}.${table}`,
        isPublished: String(isPublished) === "true",
      })),
    heldSnapshots: held.map(([by, name, heldMs, transactions]) => ({
      by: by as HeldSnapshot["by"],
      name: String(name),
      heldMs: heldMs === null ? null : Math.round(Number(heldMs)),
      transactions: Number(transactions),
    })),
    deadRows: dead.map(([table, dead, live]) => ({ table: String(table), dead: Number(dead), live: Number(live) })),
    notifyQueueUsage: Number(currentTime![1]),
  };
}

/** The objects that the migrations create, including the implicit indexes of primary and unique keys. */
export function expectedOf(migrations: readonly Migration[]): string[] {
  const sql = migrations.map((migration) => migration.sql).join("\n");
  const named = [...sql.matchAll(/constraint (\w+) (?:primary key|unique)/g)].map(([, name]) => `index ${name}`);
  const keys = [...sql.matchAll(/create table (?:"(?:[^"]|"")*"\.)(\w+) \(\n([\s\S]*?)\n\)/g)]
    .filter(([, , columns]) => /(?<!constraint \w+ )primary key/.test(columns!))
    .map(([, table]) => `index ${table}_pkey`);
  return [...expectedSchemaObjects(migrations), ...named, ...keys];
}

/** Tests whether notifications arrive. A pooler in transaction mode accepts LISTEN but delivers nothing. */
export async function receivesNotifications(
  connections: Connections<unknown>,
  { wakeTest }: Statements,
  channel: string,
  withinMs: number,
): Promise<boolean> {
  const stop = new AbortController();
  const received = Promise.withResolvers<void>();
  const listening = connections.listen(
    channel,
    // A notification from another process counts too.
    () => received.resolve(),
    () => void connections.onWorkPool("notify", wakeTest, []).catch(received.reject),
    stop.signal,
  );
  const ended = listening.then(() => {}, received.reject);
  const inTime = await settlesWithin(received.promise, withinMs);
  stop.abort();
  await settlesWithin(ended, withinMs);
  if (!inTime) return false;
  try {
    await received.promise;
    return true;
  } catch (error) {
    if (isConnectionLoss(error) || error instanceof DatabaseUnreachable) throw error;
    // Some poolers reject LISTEN.
    return false;
  }
}

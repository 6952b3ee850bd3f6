import type { Instant } from "../../util/instant.ts";
import { DatabaseUnreachable } from "../../errors.ts";
import { expectedSchemaObjects } from "../sql/migrations.ts";
import type { DatabaseFacts } from "../sql/backend_queries/reads.ts";
import type { Migration } from "../contract/storage.ts";
import type { Run } from "./drivers/client.ts";
import type { Connections } from "./connection/connections.ts";
import { isConnectionLoss } from "./drivers/errors.ts";
import { quoted } from "./identifiers.ts";
import { query } from "./statements/statement.ts";
import type { Statements } from "./statements/statements.ts";
import { settlesWithin } from "./drivers/timers.ts";

/** Collects the database facts that `check` diagnoses, apart from those about receivers. */
export async function inspect(
  connections: Connections<unknown>,
  statements: Statements,
  schema: string,
  migrations: readonly Migration[],
  now: Instant | undefined,
): Promise<DatabaseFacts> {
  const run: Run = (statement, parameters) =>
    connections.onWorkPool("inspect the database", statement, parameters, connections.longTimeoutMs);
  const [server] = await query(run, statements.currentTime, { now });
  const objects = await query(run, statements.schemaObjects, { schema });
  const heldSnapshots = await query(run, statements.heldSnapshots, { now });
  const bloat = await query(run, statements.bloat, { schema });
  const withoutReplicaIdentity = await query(run, statements.withoutReplicaIdentity, { schema });

  const expected = expectedOf(migrations);
  const existing = new Set(objects.map(({ label }) => label));
  const missing = expected.filter((label) => !existing.has(label));
  return {
    now: server!.now,
    missing,
    canReadQueues: !missing.some((part) => /^(table|column) (deliveries|events|receivers)\b/.test(part)),
    invalidIndexes: objects.filter(({ isUsable }) => !isUsable).map(({ label }) => label.replace("index ", "")).sort(),
    withoutReplicaIdentity: withoutReplicaIdentity
      // The schema may also hold the application's tables.
      .filter(({ table }) => expected.includes(`table ${table}`))
      .map(({ table, isPublished }) => ({ table: `${quoted(schema)}.${table}`, isPublished })),
    heldSnapshots,
    bloat,
    notifyQueueUsage: server!.notifyQueueUsage,
  };
}

/** The objects that the migrations create, including the implicit indexes of primary and unique keys. */
export function expectedOf(migrations: readonly Migration[]): string[] {
  const script = migrations.map((migration) => migration.sql).join("\n");
  const namedKeys = [...script.matchAll(/constraint (\w+) (?:primary key|unique)/g)].map(([, name]) => `index ${name}`);
  // Postgres names the index of an unnamed primary key after its table.
  const unnamedKeys = [...script.matchAll(/create table (?:"(?:[^"]|"")*"\.)(\w+) \(\n([\s\S]*?)\n\)/g)]
    .filter(([, , columns]) => /(?<!constraint \w+ )primary key/.test(columns!))
    .map(([, table]) => `index ${table}_pkey`);
  return [...expectedSchemaObjects(migrations), ...namedKeys, ...unnamedKeys];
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

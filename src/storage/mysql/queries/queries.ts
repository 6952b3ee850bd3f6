import type { PortableQueries, Queries } from "../../sql/queries.ts";
import { portableReads } from "../../sql/reads.ts";
import type { Columns, Runner } from "../../sql/runner.ts";
import type { Connections } from "../connection/connections.ts";
import { pruneQueries } from "../prune.ts";
import type { MysqlQueries, MysqlSession } from "../session.ts";
import { columns, raw } from "../sql.ts";
import type { MysqlTables } from "../tables.ts";
import { deliveryLogQueries } from "./delivery_log.ts";
import { erasureQueries } from "./erasure.ts";
import { eventLogQueries } from "./event_log.ts";
import { eventOf } from "./fragments.ts";
import { inboxQueries } from "./inbox.ts";
import { operationQueries } from "./operations.ts";
import { outboxQueries } from "./outbox.ts";
import { relayQueries } from "./relay.ts";
import { sampleQueries } from "./samples.ts";
import { targetQueries } from "./targets.ts";

/** The quick queries on which delivery depends, and which must not wait for receivers' transactions. */
const ON_RELAY_POOL: ReadonlySet<keyof Queries> = new Set<keyof Queries>([
  ...["strangers", "giveOrder", "releaseUnknown", "readLimits", "writeLimits", "writeTargetLimits"] as const,
  ...["hasPauses", "readPauses", "writeHeartbeat", "removeHeartbeat", "recentTargets", "sweepTargets"] as const,
  "nextMessage",
]);

/** Runs the shared queries on MySQL. */
export function mysqlRunner(connections: Connections): Runner {
  const queries = mysqlQueries(connections.tables);
  return {
    on(what, within) {
      const rows = async (name: keyof Queries, ...args: unknown[]): Promise<readonly Columns[]> => {
        const query = queries[name] as (session: MysqlSession, ...args: unknown[]) => Promise<readonly Columns[]>;
        return await query(connections.sessionOf(what, within, ON_RELAY_POOL.has(name) ? "relay" : "work"), ...args);
      };
      return { rows, values: async (name, ...args) => (await rows(name, ...args)).map(([value]) => value) };
    },
    instant: (column) => BigInt(column as string),
    event: eventOf,
  };
}

/** All queries over the tables of a prefix. */
export function mysqlQueries(tables: MysqlTables): MysqlQueries<Queries> {
  return {
    ...outboxQueries(tables),
    ...operationQueries(tables),
    ...eventLogQueries(tables),
    ...deliveryLogQueries(tables),
    ...sampleQueries(tables),
    ...erasureQueries(tables),
    ...relayQueries(tables),
    ...targetQueries(tables),
    ...inboxQueries(tables),
    ...pruneQueries(tables),
    ...portableQueries(tables),
  };
}

function portableQueries({ prefix, deliveries }: MysqlTables): MysqlQueries<PortableQueries> {
  const reads = portableReads({
    table: (name) => `\`${prefix}${name}\``,
    owedRows: `${deliveries.text} d force index (queue) where d.phase = 'owed'`,
    columns: (...expressions) => columns(...expressions).text,
    instant: (column) => column,
    bytewise: (column) => column,
  });
  const queries = Object.entries(reads).map((
    [name, text],
  ) => [name, (session: MysqlSession) => session.query(raw(text))]);
  return Object.fromEntries(queries);
}

import type { Queries } from "../sql/backend_queries/all.ts";
import type { ReadRoute, Runner } from "../sql/runner.ts";
import type { Connections, SessionKind } from "./connection/connections.ts";
import { mysqlDialect } from "./dialect.ts";
import { countReopen } from "./statements/reopen.ts";
import { select } from "./select.ts";
import type { MysqlQueries } from "./session.ts";
import { escapedSql, raw } from "./escaped_sql.ts";
import type { MysqlTables } from "./identifiers.ts";
import { backlogStatements } from "./statements/backlog.ts";
import { erasureStatements } from "./statements/erasure.ts";
import { inboxStatements } from "./statements/inbox.ts";
import { limitStatements } from "./statements/limits.ts";
import { messageStatements } from "./statements/messages.ts";
import { blockedKeyStatements } from "./statements/blocked_keys.ts";
import { successStatements } from "./statements/successes.ts";
import { outboxStatements } from "./statements/queries.ts";
import { relayStatements } from "./statements/relay.ts";
import { runningAmong } from "./statements/fragments/running.ts";
import { sampleStatements } from "./statements/samples.ts";
import { strandedStatements } from "./statements/stranded.ts";
import { targetStatements } from "./statements/targets.ts";
import { mysqlReads } from "./database_reads.ts";
import { MysqlWrites } from "./writes.ts";

/** The quick queries on which delivery depends, and which must not wait for receivers' transactions. */
const ON_RELAY_POOL: ReadonlySet<keyof Queries> = new Set<keyof Queries>([
  "unlistedReceivers",
  "assignOrderKeys",
  "releaseUnknown",
  "readLimits",
  "writeLimits",
  "writeTargetLimits",
  "writeHeartbeat",
  "removeHeartbeat",
  "recentTargets",
  "sweepTargets",
  "nextMessage",
]);

/**
 * Relays and consumers wait for these too. They get the short deadline, so that a dead connection shows soon. Inserts
 * into the inbox do not: they wait for any handler that is processing a copy of the message.
 */
const WITH_SHORT_TIMEOUT: ReadonlySet<keyof Queries> = new Set<keyof Queries>([
  "announce",
  "declare",
  "rememberSuccess",
  "predecessor",
  "findEvents",
  "announceConsumer",
  "settleMessage",
]);

/** Runs the shared queries on MySQL. */
export function mysqlRunner(connections: Connections): Runner {
  const queries = mysqlQueries(connections.tables);
  return {
    dialect: mysqlDialect(connections.tables),
    reads: mysqlReads(connections),
    writes: new MysqlWrites(connections),
    on: (what, within) => ({
      run: async (name, args) =>
        await queries[name](connections.sessionOf(what, within, sessionKindOfQuery(name)), args),
    }),
    session(what, route, within) {
      const session = connections.sessionOf(what, within, sessionKindOfRead(route));
      return {
        select: (read) =>
          select(session, { ...read, sql: (columns) => raw(escapedSql`${read.sql(columns)}`.text.trim()) }),
        examineLeases: (source, now) => runningAmong(session, connections.tables, { source, alias: "delivery", now }),
      };
    },
  };
}

function sessionKindOfQuery(name: keyof Queries): SessionKind {
  if (ON_RELAY_POOL.has(name)) return "relay";
  return WITH_SHORT_TIMEOUT.has(name) ? "work, short timeout" : "work";
}

function sessionKindOfRead(route: ReadRoute): SessionKind {
  if (route === "relay") return "relay";
  return route === "lookup" || route === "poll" ? "work, short timeout" : "work";
}

/** All queries over the tables of a prefix. */
function mysqlQueries(tables: MysqlTables): MysqlQueries<Queries> {
  return {
    ...outboxStatements(tables),
    ...successStatements(tables),
    ...blockedKeyStatements(tables),
    countReopen: async (session, { deliveries }) => [await countReopen(session, tables, deliveries)],
    ...sampleStatements(tables),
    ...erasureStatements(tables),
    ...strandedStatements(tables),
    ...backlogStatements(tables),
    ...limitStatements(tables),
    ...relayStatements(tables),
    ...targetStatements(tables),
    ...inboxStatements(tables),
    ...messageStatements(tables),
  };
}

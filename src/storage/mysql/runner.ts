import type { Queries } from "../sql/backend_queries/all.ts";
import type { ReadRoute, Runner } from "../sql/runner.ts";
import type { Connections, SessionKind } from "./connection/connections.ts";
import { mysqlDialect } from "./dialect.ts";
import { countReopen } from "./statements/reopen.ts";
import { pruneQueries } from "./statements/prune.ts";
import { select } from "./select.ts";
import type { MysqlQueries } from "./session.ts";
import { escapedSql, raw } from "./escaped_sql.ts";
import type { MysqlTables } from "./identifiers.ts";
import { backlogQueries } from "./statements/backlog.ts";
import { cleanupQueries } from "./statements/cleanup.ts";
import { erasureQueries } from "./statements/erasure.ts";
import { inboxQueries } from "./statements/inbox.ts";
import { limitQueries } from "./statements/limits.ts";
import { messageQueries } from "./statements/messages.ts";
import { blockedKeyQueries } from "./statements/blocked_keys.ts";
import { lookupQueries } from "./statements/lookups.ts";
import { successQueries } from "./statements/successes.ts";
import { orphanQueries } from "./statements/orphans.ts";
import { outboxQueries } from "./statements/queries.ts";
import { relayQueries } from "./statements/relay.ts";
import { runningAmong } from "./statements/fragments/running.ts";
import { sampleQueries } from "./statements/samples.ts";
import { strandedQueries } from "./statements/stranded.ts";
import { targetQueries } from "./statements/targets.ts";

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
    ...outboxQueries(tables),
    ...successQueries(tables),
    ...blockedKeyQueries(tables),
    ...lookupQueries(tables),
    countReopen: async (session, { deliveries }) => [await countReopen(session, tables, deliveries)],
    ...orphanQueries(tables),
    ...sampleQueries(tables),
    ...erasureQueries(tables),
    ...strandedQueries(tables),
    ...backlogQueries(tables),
    ...limitQueries(tables),
    ...relayQueries(tables),
    ...targetQueries(tables),
    ...inboxQueries(tables),
    ...messageQueries(tables),
    ...cleanupQueries(tables),
    ...pruneQueries(tables),
  };
}

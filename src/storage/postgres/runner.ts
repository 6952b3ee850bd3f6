import type { Dialect } from "../sql/dialect.ts";
import type { QueryName } from "../sql/backend_queries/all.ts";
import {
  type QueryRunner,
  type ReadRoute,
  type ReadSession,
  type Runner,
  statementsToRun,
  type Steps,
} from "../sql/runner.ts";
import type { StorageTransaction } from "../contract/transaction.ts";
import type { Connections } from "./connection/connections.ts";
import type { CommitMode } from "./connection/relay_pools.ts";
import { postgresDialect } from "./dialect.ts";
import type { Run } from "./drivers/client.ts";
import { causeOf, isMissingSchema } from "./drivers/errors.ts";
import { quoted } from "./identifiers.ts";
import { readSessionOn } from "./reads.ts";
import {
  type InTransaction,
  type RelayPoolRoute,
  type Route,
  routeOf,
  routeOfRead,
  type WorkPoolRoute,
} from "./routes.ts";
import { withSettings } from "./run_transaction.ts";
import { inboxStatements } from "./statements/inbox.ts";
import { messageStatements } from "./statements/messages.ts";
import { type PostgresStatement, query } from "./statements/statement.ts";
import { type Statements, statementsOf } from "./statements/statements.ts";
import { TablePlans } from "./table_plans.ts";
import { asPostgres } from "./transaction.ts";
import type { DatabaseReads } from "../sql/backend_queries/reads.ts";
import type { LockingWrites } from "../sql/backend_queries/writes.ts";
import { postgresReads } from "./database_reads.ts";
import { PostgresWrites } from "./writes.ts";

/** Runs statements on the right pool and translates their errors. It also binds the shared queries. */
export class PostgresRunner implements Runner {
  readonly connections: Connections<unknown>;
  readonly statements: Statements;
  /** `statements`, with cached plans for lookups in the inbox once that is large. */
  readonly inboxPlans: TablePlans<Statements>;
  readonly dialect: Dialect;
  readonly reads: DatabaseReads;
  readonly writes: LockingWrites;
  readonly #missingMigrations: () => Promise<Error | undefined>;

  /** @param missingMigrations resolves to the error to throw if any migration is pending */
  constructor(
    connections: Connections<unknown>,
    schema: string,
    missingMigrations: () => Promise<Error | undefined>,
  ) {
    this.connections = connections;
    this.statements = statementsOf(schema);
    const owed = quoted(schema);
    this.inboxPlans = new TablePlans(this.statements, (file) => ({
      ...inboxStatements(owed, file),
      ...messageStatements(owed, file),
    }));
    this.dialect = postgresDialect(owed);
    this.reads = postgresReads(this, connections, this.statements, schema);
    this.writes = new PostgresWrites(this, connections, this.statements, schema);
    this.#missingMigrations = missingMigrations;
  }

  on(what: string, within?: StorageTransaction): QueryRunner {
    return {
      run: (name, args) => this.#run(what, name, args, within),
    };
  }

  session(what: string, route: ReadRoute, within?: StorageTransaction): ReadSession {
    return readSessionOn((statement, parameters) =>
      this.#via(routeOfRead(route), what, within, (run) => run(statement, parameters))
    );
  }

  /** Runs statements on `within`, or else on the relay pools. */
  relay(what: string, within?: StorageTransaction, commit?: CommitMode): Run {
    if (within === undefined) {
      return this.#translating(
        what,
        (statement, values) => this.connections.onRelayPool(what, statement, values, commit),
      );
    }
    const on = asPostgres(within).joined;
    if (on.throughOrm && what !== "settle") {
      throw new TypeError(`Cannot ${what} in a joined ORM transaction: commit it first, or use outbox.transaction`);
    }
    return (statement, parameters) => on.run(statement, parameters, false);
  }

  /** Runs statements on the work pool, because they may be slow and must not occupy the relay pools. */
  background(what: string): Run {
    return this.#translating(
      what,
      (statement, values) => this.connections.onWorkPool(what, statement, values, this.connections.longTimeoutMs),
    );
  }

  /** Runs statements in a message's transaction. */
  inMessage(tx: StorageTransaction): Run {
    return (statement, parameters) => asPostgres(tx).joined.run(statement, parameters, this.connections.prepare);
  }

  /**
   * Like `inMessage`, and starts to watch the session for a silent failover. No handler has run that could have made
   * the transaction read-only, so a rejected write is an outage.
   */
  beforeHandler(tx: StorageTransaction): Run {
    asPostgres(tx).tracker?.session?.watch();
    return async (statement, parameters) => {
      try {
        return await this.inMessage(tx)(statement, parameters);
      } catch (error) {
        const cause = causeOf(error);
        throw cause === "readOnly" || cause === "full"
          ? this.connections.translateError("process a message", error)
          : error;
      }
    };
  }

  /** Translates errors caused by missing migrations or, if the statement was our `own`, by an unreachable server. */
  async translateError(what: string, error: unknown, own: boolean): Promise<unknown> {
    const missing = isMissingSchema(error) ? await this.#missingMigrations() : undefined;
    return missing ?? (own ? this.connections.translateError(what, error) : error);
  }

  /** Makes `run` also report missing migrations. `Connections` translates only outages. */
  #translating(what: string, run: Run): Run {
    return async (statement, parameters) => {
      try {
        return await run(statement, parameters);
      } catch (error) {
        throw await this.translateError(what, error, true);
      }
    };
  }

  async #run<Arguments, Result>(
    what: string,
    name: QueryName,
    args: Arguments,
    within: StorageTransaction | undefined,
  ): Promise<Result[]> {
    // `PostgresQueries` has checked the statements' types against the query's.
    const steps = this.inboxPlans.statements[name] as unknown as Steps<Arguments, PostgresStatement<Arguments, Result>>;
    return await this.#via(routeOf(name), what, within, async (run) => {
      const results: Result[][] = [];
      for (const statement of statementsToRun(steps, args)) results.push(await query(run, statement, args));
      return results.flat();
    });
  }

  /** Calls `work` with a function that runs statements as the route says. */
  async #via<R>(
    route: Route,
    what: string,
    within: StorageTransaction | undefined,
    work: (run: Run) => Promise<R>,
  ): Promise<R> {
    if ("plannerSettings" in route) {
      return await withSettings(this.connections, this.statements[route.plannerSettings], what, work);
    }
    if (within !== undefined && route.inTransaction !== undefined) {
      return await work(this.#inTransaction(route.inTransaction, what, within));
    }
    const run = this.#onPool(route, what);
    return await work(route.reportsMissingMigrations ? this.#translating(what, run) : run);
  }

  #onPool(route: RelayPoolRoute | WorkPoolRoute, what: string): Run {
    const { connections } = this;
    if (route.pool === "relay") {
      return (statement, parameters) => connections.onRelayPool(what, statement, parameters, route.commit);
    }
    const timeoutMs = route.timeout === "short" ? connections.deadlineMs : connections.longTimeoutMs;
    return (statement, parameters) => connections.onWorkPool(what, statement, parameters, timeoutMs);
  }

  #inTransaction(how: InTransaction, what: string, within: StorageTransaction): Run {
    switch (how) {
      case "unprepared":
        return (statement, parameters) => asPostgres(within).joined.run(statement, parameters, false);
      case "unprepared, not through an ORM":
        return this.relay(what, within);
      case "with a message":
        return this.inMessage(within);
      case "before a message's handler":
        return this.beforeHandler(within);
    }
  }
}

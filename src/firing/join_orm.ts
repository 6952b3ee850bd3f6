/**
 * Lets the outbox write in a transaction that an ORM opened. Each ORM is recognised by the shape of its objects, so
 * joining needs no setup. `adapters/` does the reverse: it lets an ORM write in the outbox's transaction.
 */
import { QueryHandle } from "../storage/connection/query_handle.ts";
import type { Backend } from "../storage/contract/backend.ts";
import type { StorageTransaction } from "../storage/contract/transaction.ts";
import { checkMembers } from "../util/lost_guards.ts";
import { isPrisma8, prisma8Handle, requirePrismaOnPostgres } from "./prisma8.ts";

/** Runs SQL with `$1` placeholders in an ORM's Postgres transaction, and returns each row as a plain object. */
export type OrmQuery = (text: string, parameters: (string | number | null)[]) => PromiseLike<readonly object[]>;

/** How the outbox writes in an ORM's transaction: on the driver's handle beneath it, or through the ORM. */
export type OrmAccess = { readonly client: unknown } | {
  readonly query: OrmQuery;
  /**
   * Whether `query` always rejects once the transaction has ended. If not, the outbox must identify the transaction at
   * `join`, and the ORM must send that statement before any savepoint that follows.
   */
  readonly rejectsAfterEnd?: boolean;
  /** Whether the outermost transaction is still open, or undefined if the ORM cannot tell. */
  readonly isOpen?: () => boolean | undefined;
  /** Returns the transaction's mysql2 connection, or a promise of it. MySQL uses this instead of `query`. */
  readonly connection?: () => unknown;
  /**
   * Returns the transaction's `pg` client, or a promise of it. The outbox then makes a COMMIT on it reject unless the
   * whole transaction was stored.
   */
  readonly pgClient?: () => unknown;
};

/** Joins the transaction of a driver, of a built-in ORM, or of the storage's own adapter. */
export function joinAny<Client>(storage: Backend<Client>, trx: unknown): StorageTransaction<Client> {
  if (storage.orm !== undefined) return storage.join(trx);
  const access = joinPrisma(trx) ?? joinDrizzle(trx) ?? joinKysely(trx) ?? joinKnex(trx) ?? joinTypeorm(trx) ??
    joinSequelize(trx);
  return storage.join(access === undefined ? trx : joinable(trx, access));
}

/** The value that a backend's `join` takes for an ORM's transaction. */
export function joinable(trx: unknown, access: OrmAccess): unknown {
  if ("client" in access) return access.client;
  // An adapter may pass its ORM's own method, which would misread a third argument.
  const query: OrmQuery = (text, parameters) => access.query(text, parameters);
  const { rejectsAfterEnd = false, isOpen, connection, pgClient } = access;
  return new QueryHandle(trx, query, rejectsAfterEnd, isOpen, connection, pgClient);
}

/**
 * Drizzle's private session. There is no public way to get or set a transaction's connection, so this file reads it
 * here and `adapters/drizzle.ts` sets it.
 */
export interface DrizzleSession {
  readonly client: unknown;
  /** With libSQL, the transaction; `client` stays the root client. */
  readonly tx?: unknown;
}

/**
 * The session of a Drizzle database or transaction, and its class name, which survives minification.
 *
 * @throws {TypeError} if the session has no `client`; Drizzle would then write outside the outbox's transaction
 */
export function drizzleSession(
  value: unknown,
): { readonly session: DrizzleSession; readonly kind: string } | undefined {
  const session = (value as { session?: DrizzleSession } | null | undefined)?.session;
  const kind = Reflect.get(session?.constructor ?? {}, Symbol.for("drizzle:entityKind"));
  if (!session || !kind) return undefined;
  if (!("client" in session)) {
    throw new TypeError(
      `Cannot use this version or driver of Drizzle: its ${kind} lacks the private member "client"; ` +
        "upgrade @owed/outbox, or use a version and driver that it supports",
    );
  }
  return { session, kind };
}

/** In the outbox's own transactions, an ORM may be given a wrapper of the client. This property holds the real one. */
export const LENT_CLIENT: unique symbol = Symbol.for("owed.lentClient");

function realClient(client: unknown): unknown {
  return Object(client)[LENT_CLIENT] ?? client;
}

/** Unwraps a Drizzle transaction; undefined for other libraries' values. */
export function joinDrizzle(value: unknown): OrmAccess | undefined {
  const session = drizzleSession(value)?.session;
  if (session === undefined) return undefined;
  rejectUnsupportedDrizzle(value);
  if (!hasMethods(value, "rollback")) throw notATransaction("Drizzle", "db.transaction()");
  return { client: realClient(session.tx ?? session.client) };
}

/** Throws for the drivers of Drizzle that cannot be used, and names the one to use instead. */
export function rejectUnsupportedDrizzle(value: unknown): void {
  rejectSyncDrizzle(value);
  const kind = drizzleSession(value)?.kind;
  if (kind === "NeonHttpSession") {
    throw new TypeError(
      "Cannot use drizzle-orm/neon-http: it cannot keep a transaction open; use drizzle-orm/neon-serverless with a Pool",
    );
  }
  if (kind === "PostgresSession") {
    throw new TypeError(
      "Cannot use drizzle-orm/postgres: the outbox does not support Drizzle's own driver; " +
        "use drizzle-orm/node-postgres or drizzle-orm/postgres-js",
    );
  }
}

/** Throws for Drizzle on a synchronous SQLite driver, whose transaction would end before a fire has run. */
function rejectSyncDrizzle(value: unknown): void {
  // A query builder has a session too, but only a database or transaction has the member.
  if (/sqlite/i.test(drizzleSession(value)?.kind ?? "") && hasMethods(value, "transaction")) {
    checkMembers("Drizzle", "a synchronous transaction, which commits before its events, is not refused", {
      "SQLiteDatabase.resultKind": "resultKind" in (value as object),
    });
  }
  if ((value as { resultKind?: string } | null | undefined)?.resultKind !== "sync") return;
  throw new TypeError(
    "Cannot use Drizzle on a synchronous SQLite driver: it commits before an async callback finishes; " +
      "in db.transaction(), call fireSync(outbox, trx, event) of @owed/outbox/sqlite, which needs no adapter. " +
      "See docs/guides/sqlite.md",
  );
}

interface Kysely {
  readonly isTransaction: boolean;
  withoutPlugins(): Kysely;
  executeQuery(query: object): Promise<{ rows: object[] }>;
}

/**
 * Kysely keeps its connection private. The connections of a pool given to `lendThrough` answer this query themselves,
 * by calling its parameter. On any other connection it reaches the server and does nothing.
 */
export const CONNECTION_PROBE = "select 'owed: which connection?'";

/** Unwraps a Kysely transaction; undefined for other libraries' values. */
export function joinKysely(value: unknown): OrmAccess | undefined {
  if (!hasMethods<Kysely>(value, "withoutPlugins", "executeQuery")) return undefined;
  if (!value.isTransaction) throw notATransaction("Kysely", "db.transaction().execute()");
  // Plugins may rewrite results.
  const trx = value.withoutPlugins();
  const run = async (sql: string, parameters: unknown[]): Promise<object[]> => {
    // The result of `CompiledQuery.raw`, built without importing Kysely.
    const query = { kind: "RawNode", sqlFragments: [sql], parameters: [] };
    return (await trx.executeQuery({ sql, parameters, query, queryId: { queryId: crypto.randomUUID() } })).rows;
  };
  return {
    query: run,
    connection() {
      let found: unknown;
      const answered = run(CONNECTION_PROBE, [(connection: unknown) => found = connection]).then(() => {
        if (found !== undefined) return found;
        throw new TypeError(
          "Cannot join this Kysely transaction: on MySQL the outbox needs Kysely's mysql2 pool; use " +
            "withOrm(storage, kyselyAdapter(db, pool)), or call lendThrough(pool) once at startup",
        );
      });
      // Only Kysely's log hook can still fail once the connection is found.
      answered.catch(() => {});
      return found ?? answered;
    },
  };
}

interface Prisma7 {
  $queryRawUnsafe(text: string, ...parameters: unknown[]): PromiseLike<object[]>;
}

/** Unwraps a Prisma transaction; undefined for other libraries' values. */
export function joinPrisma(value: unknown): OrmAccess | undefined {
  if (isPrisma8(value)) {
    requirePrismaOnPostgres(value);
    if (value.invalidated === undefined) throw notATransaction("Prisma", "db.transaction()");
    return { client: prisma8Handle(value) };
  }
  if (!hasMethods<Prisma7>(value, "$queryRawUnsafe")) return undefined;
  const trx = value;
  if (hasMethods(value, "$connect")) throw notATransaction("Prisma", "prisma.$transaction()");
  return {
    query: (text, parameters) => trx.$queryRawUnsafe(text, ...parameters),
    rejectsAfterEnd: true,
    connection() {
      throw prismaOnMysql();
    },
  };
}

/** The error for Prisma on MySQL, where the outbox can neither watch its connection nor lend it one. */
export function prismaOnMysql(): TypeError {
  return new TypeError(
    "Cannot use Prisma on MySQL: its adapter uses the mariadb driver, and the outbox needs mysql2; write the change " +
      "with the client of outbox.transaction, or with Drizzle, Kysely, Knex, Sequelize or TypeORM",
  );
}

interface Knex {
  readonly isTransaction?: boolean;
  isCompleted?(): boolean;
  readonly client: {
    acquireConnection(): Promise<unknown>;
    query(connection: unknown, query: object): Promise<{ response: { rows: object[] } }>;
  };
}

/** Unwraps a Knex transaction; undefined for other libraries' values. */
export function joinKnex(value: unknown): OrmAccess | undefined {
  if (!hasMethods<Knex>(value, "raw", "transactionProvider")) return undefined;
  if (!value.isTransaction) throw notATransaction("Knex", "knex.transaction()");
  const { client } = value;
  const connection = (): Promise<unknown> => {
    // Knex still returns the connection, which may serve another request by now.
    if (value.isCompleted?.()) throw notATransaction("Knex", "knex.transaction()");
    return client.acquireConnection();
  };
  return {
    // Never false: a completed Knex transaction may be nested in one that is still open.
    isOpen: () => value.isCompleted?.() === false || undefined,
    // `raw` takes no numbered placeholders, and would pass the rows through the user's `postProcessResponse`.
    async query(text, bindings) {
      const query = { sql: text.replaceAll("?", "\\?"), bindings };
      return (await client.query(await client.acquireConnection(), query)).response.rows;
    },
    connection,
    pgClient: connection,
  };
}

interface QueryRunner {
  readonly isTransactionActive?: boolean;
  readonly databaseConnection?: unknown;
  connect(): Promise<unknown>;
  query(text: string, parameters: unknown[], structured: true): Promise<{ records: object[] }>;
}

/** TypeORM's own tags, by which it recognises its objects across copies of the package. */
const TAGS: readonly unknown[] = [Symbol.for("EntityManager"), Symbol.for("DataSource")];

/** Unwraps a TypeORM `EntityManager` or `QueryRunner` in a transaction; undefined for other libraries' values. */
export function joinTypeorm(value: unknown): OrmAccess | undefined {
  const given = value as { "@instanceof"?: unknown; queryRunner?: QueryRunner } | null | undefined;
  const isRunner = hasMethods<QueryRunner>(value, "query", "startTransaction", "commitTransaction");
  if (!isRunner && !TAGS.includes(given?.["@instanceof"])) return undefined;
  const runner = isRunner ? value : given?.queryRunner;
  if (!runner?.isTransactionActive) throw notATransaction("TypeORM", "dataSource.transaction()");
  const connection = (): unknown => runner.databaseConnection ?? runner.connect();
  return {
    isOpen: () => runner.isTransactionActive,
    query: async (text, parameters) => (await runner.query(text, parameters, true)).records,
    connection,
    pgClient: connection,
  };
}

/** The private members of Sequelize's `Transaction`. */
interface SequelizeTransaction {
  readonly connection: unknown;
  readonly finished?: "commit" | "rollback";
  /** Set for a savepoint. */
  readonly parent?: SequelizeTransaction;
}

/** Unwraps a Sequelize transaction; undefined for other libraries' values. */
function joinSequelize(value: unknown): OrmAccess | undefined {
  if (hasMethods<{ getQueryInterface(): unknown }>(value, "getQueryInterface")) {
    throw notATransaction("Sequelize", "sequelize.transaction()");
  }
  if (!hasMethods<SequelizeTransaction>(value, "afterCommit", "prepareEnvironment")) return undefined;
  // An ended transaction still refers to its connection, which may serve another request by now. On MySQL, Sequelize
  // ends a transaction at a deadlock, even if its callback catches the error and goes on.
  for (let trx: SequelizeTransaction | undefined = value; trx; trx = trx.parent) {
    if (trx.finished) throw notATransaction("Sequelize", "sequelize.transaction()");
  }
  return { client: realClient(value.connection) };
}

/** Whether a value has all these methods. */
export function hasMethods<T>(value: unknown, ...names: string[]): value is T {
  return names.every((name) => typeof (value as Record<string, unknown> | null | undefined)?.[name] === "function");
}

/** The error for an ORM's root object, whose statements would commit one by one. */
function notATransaction(orm: string, call: string): TypeError {
  return new TypeError(
    `Cannot join this ${orm} object: it is not an open transaction; pass what ${call} gives its callback`,
  );
}

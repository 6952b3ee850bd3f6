/**
 * The `withOrm` adapter for Sequelize on `pg` or mysql2. See docs/guides/orms.md#sequelize.
 * @module
 */
import { QueryTypes, type Sequelize, Transaction } from "sequelize";
import type { OrmAdapter } from "@owed/outbox/orm";

interface PgConnection {
  query(...args: unknown[]): unknown;
}

/** The instances for which `sequelizeMysqlPools` has been called. */
export const withMysqlPools: WeakSet<Sequelize> = new WeakSet();

/** On a plain mysql2 connection, Sequelize would read and write back times that are hours off. */
const PLAIN_POOL = "Cannot use Sequelize on this pool: first call mysqlStorage(sequelizeMysqlPools(sequelize))";

export function sequelizeAdapter(sequelize: Sequelize): OrmAdapter<Transaction> {
  const isPostgres = sequelize.getDialect() === "postgres";
  if (!isPostgres && !withMysqlPools.has(sequelize)) throw new TypeError(PLAIN_POOL);
  return {
    name: "Sequelize",
    join(transaction) {
      if (!(transaction instanceof Transaction) || hasEnded(transaction)) return undefined;
      const connection = () => Reflect.get(transaction, "connection");
      return {
        query: (text, bind) => sequelize.query(text, { bind, transaction, type: QueryTypes.SELECT }),
        connection,
        pgClient: connection,
      };
    },
    transaction(client, work) {
      if (!isPostgres && !Reflect.get(client, "config")?.isForSequelize) throw new TypeError(PLAIN_POOL);
      const connection = isPostgres ? withTypeParsers(sequelize, client) : client;
      // Sequelize has no option for an existing connection, so this one call gets its own connection manager.
      const manager = { getConnection: () => connection, releaseConnection() {}, destroyConnection() {} };
      return Object.create(sequelize, { connectionManager: { value: manager } }).transaction(
        async (trx: Transaction) => {
          if (isPostgres) await setUpPostgres(sequelize, client);
          await work(trx);
        },
      );
    },
  };
}

/** With `pg`'s own parsers, a date could be a day off, and ranges and arrays of enums would be text. */
function withTypeParsers(sequelize: Sequelize, client: PgConnection): PgConnection {
  const query = (text: unknown, ...rest: unknown[]) =>
    client.query(typeof text === "string" ? { text, types: sequelize.connectionManager } : text, ...rest);
  return { ...client, query };
}

/** Does for one transaction what Sequelize does when it connects. */
async function setUpPostgres(sequelize: Sequelize, client: PgConnection): Promise<void> {
  const manager = Object(sequelize.connectionManager);
  // In a relay, Sequelize may never connect by itself, and so never learn the database's types.
  if (Object.keys(manager.nameOidMap).length === 0) await manager._refreshDynamicOIDs(client);
  const { timezone, keepDefaultTimezone } = Reflect.get(sequelize, "options");
  if (keepDefaultTimezone) return;
  // As text, an offset would have the opposite sign.
  const isOffset = /^[+-]?\d/.test(timezone);
  await client.query(`set local time zone ${isOffset ? "interval " : ""}${sequelize.escape(timezone)}`);
}

/** An ended transaction still refers to its connection, which may serve another request by now. */
function hasEnded(transaction: Transaction): boolean {
  const parent = Reflect.get(transaction, "parent");
  return Boolean(Reflect.get(transaction, "finished") || parent && hasEnded(parent));
}

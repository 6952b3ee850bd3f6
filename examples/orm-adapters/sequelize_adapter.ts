/**
 * The `withOrm` adapter for Sequelize on `pg` or mysql2. See docs/guides/orms.md#sequelize.
 * @module
 */
import { QueryTypes, type Sequelize, Transaction } from "sequelize";
import type { OrmAdapter } from "@owed/outbox/orm";

export function sequelizeAdapter(sequelize: Sequelize): OrmAdapter<Transaction> {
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
      // On a plain mysql2 connection, Sequelize would read and write back times that are hours off.
      if (sequelize.getDialect() === "mysql" && !Reflect.get(client, "config")?.isForSequelize) {
        throw new TypeError("Cannot use Sequelize on this pool: use mysqlStorage(sequelizeMysqlPools(sequelize))");
      }
      // Sequelize has no option for an existing connection, so this one call gets its own connection manager.
      const manager = { getConnection: () => client, releaseConnection() {}, destroyConnection() {} };
      return Object.create(sequelize, { connectionManager: { value: manager } }).transaction(work);
    },
  };
}

/** An ended transaction still refers to its connection, which may serve another request by now. */
function hasEnded(transaction: Transaction): boolean {
  const parent = Reflect.get(transaction, "parent");
  return Boolean(Reflect.get(transaction, "finished") || parent && hasEnded(parent));
}

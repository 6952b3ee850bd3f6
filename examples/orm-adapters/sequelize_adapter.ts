/**
 * The `withOrm` adapter for Sequelize on `pg`. See docs/guides/orms.md#other-orms.
 * @module
 */
import { QueryTypes, type Sequelize, Transaction } from "sequelize";
import type { OrmAdapter } from "@owed/outbox/orm";

export function sequelizeAdapter(sequelize: Sequelize): OrmAdapter<Transaction> {
  return {
    name: "Sequelize",
    join(transaction) {
      if (!(transaction instanceof Transaction)) return undefined;
      return {
        query: (text, bind) => sequelize.query(text, { bind, transaction, type: QueryTypes.SELECT }),
        pgClient: () => Reflect.get(transaction, "connection"),
      };
    },
    transaction(client, work) {
      // Sequelize has no option for an existing connection, so this one call gets its own connection manager.
      const manager = { getConnection: () => client, releaseConnection() {}, destroyConnection() {} };
      return Object.create(sequelize, { connectionManager: { value: manager } }).transaction(work);
    },
  };
}

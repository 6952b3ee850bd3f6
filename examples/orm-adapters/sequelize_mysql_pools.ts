/**
 * The pools for `mysqlStorage` under `sequelizeAdapter`. See docs/guides/orms.md#sequelize.
 * @module
 */
import { createPool, type Pool, type PoolOptions } from "mysql2";
import type { Sequelize } from "sequelize";
import { withMysqlPools } from "./sequelize_adapter.ts";

/**
 * Returns a factory of pools whose connections are set up like Sequelize's own. With mysql2's defaults, Sequelize would
 * read dates in the wrong time zone, round large integers and report an unchanged upsert as an insert.
 */
export function sequelizeMysqlPools(sequelize: Sequelize): (options: PoolOptions) => Pool {
  const { host, port, username, password, database, dialectOptions } = sequelize.config;
  const { timezone, keepDefaultTimezone } = Reflect.get(sequelize, "options");
  const manager = sequelize.connectionManager;
  withMysqlPools.add(sequelize);
  return (options) => {
    const pool = createPool({
      host,
      port: Number(port),
      user: username,
      password: password ?? undefined,
      database,
      timezone,
      typeCast: Reflect.get(manager.constructor, "_typecast").bind(manager),
      supportBigNumbers: true,
      flags: ["-FOUND_ROWS"],
      ...dialectOptions,
      ...options,
    });
    pool.on("connection", (connection) => {
      // `sequelizeAdapter` refuses connections without this mark.
      Object.assign(connection.config, { isForSequelize: true });
      if (keepDefaultTimezone) return;
      connection.query("set time_zone = ?", [offsetOf(timezone)], (error) => error && connection.destroy());
    });
    return pool;
  };
}

/** MySQL knows zones by name only if its time zone tables are loaded. */
function offsetOf(timeZone: string): string {
  return new Date().toLocaleString("en", { timeZone, timeZoneName: "longOffset" }).split("GMT")[1] || "+00:00";
}

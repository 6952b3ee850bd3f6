/**
 * The outbox on a synchronous SQLite driver: `bun:sqlite`, `node:sqlite` or `better-sqlite3`.
 *
 * @module
 */
export { fireSync } from "./firing/fire_sync.ts";
export { type SqliteDatabase, sqliteStorage, type SqliteStorageOptions } from "./storage/sqlite/builtin.ts";

// JSR would turn this import into a dependency, so tools/publish.ts replaces the file.

// A declaration file keeps only this form of comment, and the directive must be on the line above the import.
/** @ts-ignore An application with another driver has no such package. */
type TransactionSql = import("postgres").TransactionSql;

/**
 * The transaction of the postgres.js that the application has installed.
 *
 * @internal
 */
export type InstalledTransaction = TransactionSql;

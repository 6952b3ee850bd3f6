import type { TableLock } from "../../storage/sql/backend_queries/reads.ts";

/** What to do about a lock. */
export const LOCK_HINT =
  "Let the migration, index build or backup that needs the lock finish, or end its session; work resumes by itself";

/** Such as `the table history is locked by process 4711`. */
export function describeLocks(locks: readonly TableLock[]): string {
  return [...Map.groupBy(locks, ({ holder }) => holder ?? "another session")].map(([holder, own]) => {
    const names = own.map(({ table }) => table).join(", ");
    return `${own.length === 1 ? `the table ${names} is` : `the tables ${names} are`} locked by ${holder}`;
  }).join("; ");
}

import type { PostgresUrl } from "../../support/databases.ts";
import type { StorageHarness } from "./harness.ts";
import { bunSql, type Driver, openPostgres, pg, postgresJs, urlWithDriver } from "./open_postgres.ts";

/** Driver configurations by label. */
const DRIVERS = {
  "postgres.js 4, prepared, by URL": (url: string) => urlWithDriver(url, { max: 8 }),
  "postgres.js 4, unprepared": (url: string) => postgresJs(url, { max: 8, prepare: false, isShared: true }),
  "postgres.js 3, prepared, by URL": (url: string) => urlWithDriver(url, { max: 8, version: "postgres.js 3" }),
  "postgres.js 3, unprepared": (url: string) =>
    postgresJs(url, { max: 8, prepare: false, isShared: true, version: "postgres.js 3" }),
  pg,
  "Bun.sql, prepared, by factory": bunSql,
  "Bun.sql, prepared": (url: string) => bunSql(url, { isShared: true }),
  "Bun.sql, unprepared": (url: string) => bunSql(url, { isShared: true, prepare: false }),
} satisfies Record<string, (url: string) => Driver>;

/** A server, and one of the ways to connect to it. */
export function onPostgres({ version, url }: PostgresUrl, driver: keyof typeof DRIVERS): StorageHarness {
  const open = () => openPostgres(url, DRIVERS[driver]);
  const isSecondary = driver !== "postgres.js 4, prepared, by URL";
  return { name: `Postgres ${version} with ${driver}`, open, writesSuccessAhead: true, isSecondary };
}

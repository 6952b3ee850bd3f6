import postgres from "postgres3";
import postgres4 from "postgres";

/** The supported postgres.js versions by label. Tests call both through the same API. */
export const postgresJsVersions = {
  "postgres.js 3": postgres,
  "postgres.js 4": postgres4 as unknown as typeof postgres,
};
export type PostgresJsVersion = keyof typeof postgresJsVersions;

export const postgresJsDrivers = Object.keys(postgresJsVersions) as PostgresJsVersion[];

/** Maps each version through `make`, keeping the labels. */
export function ofEachPostgresJs<T>(make: (connect: typeof postgres) => T): Record<PostgresJsVersion, T> {
  return { "postgres.js 3": make(postgres), "postgres.js 4": make(postgresJsVersions["postgres.js 4"]) };
}

/** What the storages' errors tell users who pass them the wrong part of an ORM. */

/** For a client that is `undefined`, which plain JavaScript and untyped imports let through. */
export const MISSING_DRIZZLE_CLIENT: string =
  "If you passed db.$client, Drizzle has that only from version 0.34; pass the client that you gave drizzle()";

/** The same, on a database where TypeORM works too. */
export const MISSING_ORM_POOL: string =
  "If you passed TypeORM's pool, it exists only once DataSource.initialize() has resolved; create the outbox after " +
  `that, as in docs/guides/orms.md#typeorm. ${MISSING_DRIZZLE_CLIENT}`;

/** For a transaction that no driver or built-in ORM recognises, on a database where Knex can be joined. */
export const OTHER_ORMS: string =
  "With AdonisJS's Lucid, pass trx.knexClient. For another ORM, pass an adapter to withOrm(), or see " +
  "docs/guides/orms.md#other-orms";

/**
 * Gives `outbox.transaction`, receivers and consumers the transactions of Drizzle, Kysely, Prisma, Knex or TypeORM: see
 * {@linkcode withOrm}. For another ORM, implement {@linkcode OrmAdapter}. No ORM is imported.
 *
 * @module
 */
export type { OrmAccess, OrmQuery } from "../firing/join_orm.ts";
export type { LentConnection, OrmAdapter, OrmPool } from "./adapter.ts";
export { drizzleAdapter, type DrizzleDatabase } from "./drizzle.ts";
export { knexAdapter, type KnexDatabase } from "./knex.ts";
export { kyselyAdapter, type KyselyDatabase } from "./kysely.ts";
export { lendThrough } from "./borrowed_connection.ts";
export { prismaAdapter, type PrismaDatabase } from "./prisma.ts";
export { typeormAdapter, type TypeormDataSource } from "./typeorm.ts";
export { withOrm } from "./with_orm.ts";

import { hasMethods, joinTypeorm } from "../firing/join_orm.ts";
import type { OrmAdapter } from "./adapter.ts";

/** A TypeORM `DataSource` whose `EntityManager` is `Manager`. */
export interface TypeormDataSource<Manager> {
  /** Creates a query runner, which connects on first use. */
  createQueryRunner(): { readonly manager: Manager };
}

interface Transactor<Manager> {
  transaction(work: (manager: Manager) => Promise<void>): Promise<unknown>;
}

/**
 * The {@linkcode withOrm} adapter for TypeORM on Postgres or MySQL. Transactions are its `EntityManager`.
 *
 * @throws {TypeError} if `dataSource` is not a `DataSource`
 */
export function typeormAdapter<Manager>(dataSource: TypeormDataSource<Manager>): OrmAdapter<Manager> {
  if (!hasMethods(dataSource, "createQueryRunner")) {
    throw new TypeError("Cannot make a TypeORM adapter: pass the DataSource");
  }
  return {
    name: "TypeORM",
    join: joinTypeorm,
    // Receivers expect a manager even if a `QueryRunner` was joined.
    normalize: (joined) => ((joined as { manager?: Manager }).manager ?? joined) as Manager,
    transaction(connection, work) {
      const runner = Object.assign(dataSource.createQueryRunner(), { connect: () => Promise.resolve(connection) });
      return (runner.manager as Transactor<Manager>).transaction(work);
    },
  };
}

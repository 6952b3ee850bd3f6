/** Loads the real ORMs. They live in a package of their own, `orms/`, which keeps the root install small. */
import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { env, execPath } from "node:process";
import { fileURLToPath } from "node:url";
import type { OrmAdapter } from "../../../src/adapters/mod.ts";
import type { PostgresStorageOptions } from "../../../src/storage/postgres/mod.ts";
import { installTools } from "../../../tools/install.ts";
import { guidePrograms } from "./guide_programs.ts";
import type { Storage } from "../../../src/storage/contract/storage.ts";

export const BUILT_IN = [
  "Drizzle on pg",
  "Drizzle on postgres.js",
  "Drizzle on Bun.sql",
  "Drizzle on PGlite",
  "Drizzle on libSQL",
  "Drizzle on Neon",
  "Kysely",
  "Kysely on Neon",
  "Prisma 8",
  "Prisma 7",
  "Knex",
  "TypeORM",
] as const;
export const RECIPES = ["MikroORM", "Sequelize"] as const;
/** The ORMs whose storage is on `pg`. Only their fixtures pass options to it. */
export const ON_PG = ["Drizzle on pg", "Kysely", "Prisma 8", "Prisma 7", "Knex", "TypeORM", ...RECIPES] as const;
export const ON_MYSQL = [
  "Drizzle on mysql2",
  "Kysely on mysql2",
  "Knex on mysql2",
  "TypeORM on mysql2",
  "Sequelize on mysql2",
] as const;
export type MysqlOrmName = (typeof ON_MYSQL)[number];
export type OrmName = (typeof BUILT_IN | typeof RECIPES)[number] | MysqlOrmName;

export function isOnMysql(name: OrmName): name is MysqlOrmName {
  return ON_MYSQL.some((one) => one === name);
}

/** One ORM on a database with an `orders` table. */
export interface Fixture<Trx = unknown, Client = unknown> {
  readonly root: unknown;
  /** Without the adapter. */
  readonly storage: Storage<Client>;
  readonly adapter: OrmAdapter<Trx, NoInfer<Client>>;
  transaction(work: (trx: Trx) => Promise<void>): Promise<unknown>;
  nested(trx: Trx, work: (trx: Trx) => Promise<void>): Promise<unknown>;
  /** Begins a transaction that the caller ends, or a savepoint in `outer`. */
  begin?(outer?: Trx): Promise<{ commit(): Promise<void>; rollback(): Promise<void> }>;
  insert(trx: Trx, id: number, details?: object): unknown;
  raw(trx: Trx, text: string, values: string[]): unknown;
  /** Streams the ids of the orders. */
  stream?(trx: Trx): AsyncIterable<object> | Promise<AsyncIterable<object>>;
  afterCommit?(trx: Trx, hook: () => Promise<void>): void;
  close(): unknown;
}

export const ormsFolder: string = fileURLToPath(new URL("./orms/", import.meta.url));

/** Installs the ORMs, and writes the code of the guide and its recipes to `orms/generated`. */
export function installOrms(): void {
  installTools("../tests/suite/adapters/orms");
  mkdirSync(`${ormsFolder}generated`, { recursive: true });
  const guide = readFileSync(new URL("../../../docs/guides/orms.md", import.meta.url), "utf8");
  for (const [name, code] of guidePrograms(guide)) writeFileSync(`${ormsFolder}generated/${name}`, code);
  cpSync(new URL("../../../examples/orm-adapters", import.meta.url), `${ormsFolder}generated`, { recursive: true });
}

/** Installs the ORMs, and generates Prisma 7's client. Needs Bun. */
export function prepareOrms(): void {
  installOrms();
  // Generating never runs the migration engine, but Prisma downloads it unless this names a file.
  const offline = { ...env, PRISMA_SCHEMA_ENGINE_BINARY: "/usr/bin/true", CHECKPOINT_DISABLE: "1" };
  execFileSync(execPath, ["node_modules/prisma/build/index.js", "generate"], { cwd: ormsFolder, env: offline });
}

export async function openOrm(name: OrmName, url: string, options: PostgresStorageOptions = {}): Promise<Fixture> {
  const { fixtures } = await import(`${ormsFolder}${isOnMysql(name) ? "mysql_" : ""}fixtures.ts`);
  return await fixtures[name](url, options);
}

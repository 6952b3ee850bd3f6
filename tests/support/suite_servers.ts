/** Starts the servers that each suite needs. */
import { env } from "node:process";
import postgres from "postgres3";
import { installBetterSqlite3 } from "./better_sqlite3.ts";
import { brokerVariables, openBroker } from "./brokers.ts";
import { installTools } from "../../tools/install.ts";
import { installChromium } from "./chromium.ts";
import type { PostgresUrl } from "./databases.ts";
import { installPackage } from "./debian.ts";
import { DEFAULT_MYSQL_VERSION, startMysql } from "./mysql_server.ts";
import { pgbouncer } from "./pgbouncer.ts";
import { availablePostgresVersion } from "./postgres_binaries.ts";
import { startPostgres } from "./postgres_server.ts";
import type { Runtime } from "./processes.ts";
import type { RunnerOptions } from "./runner_options.ts";
import type { Suite } from "./selection.ts";

/** Running servers, and the environment variables that point tests to them. */
export interface Servers {
  readonly names: string;
  readonly env: Readonly<Record<string, string>>;
}

type Versions = Pick<RunnerOptions, "postgresVersions" | "mysqlVersions">;

const DEFAULT_POSTGRES_VERSIONS: Readonly<Record<Runtime, number>> = { deno: 15, bun: 18, node: 18 };

/** Starts each server on first use, shares it between suites and runtimes, and stops it on disposal. */
export class SuiteServers implements AsyncDisposable {
  readonly #versions: Versions;
  readonly #started = new Map<string, Servers>();
  readonly #cleanup = new AsyncDisposableStack();

  constructor(versions: Versions) {
    this.#versions = versions;
  }

  /** The files of the suite run once on each of the returned sets of servers. */
  async for(suite: Suite, runtime: Runtime): Promise<Servers[]> {
    if (suite === "core") return [{ names: "SQLite, libSQL and PGlite", env: {} }];
    if (suite === "better_sqlite3") {
      return [{ names: "better-sqlite3", env: { OWED_TEST_BETTER_SQLITE3: installBetterSqlite3() } }];
    }
    if (suite === "brokers") return [await this.#once("brokers", () => this.#startBrokers())];
    // Otherwise one test file could start a program that another is still installing.
    if (suite === "browser") {
      installChromium();
      installTools("site");
    }
    if (suite !== "mysql") return [await this.#postgresFor(runtime)];
    const servers: Servers[] = [];
    for (const version of this.#versions.mysqlVersions ?? [DEFAULT_MYSQL_VERSION]) {
      servers.push(await this.#once(`MySQL ${version}`, () => this.#startMysql(version)));
    }
    return servers;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#cleanup.disposeAsync();
  }

  async #once(name: string, start: () => Promise<Servers>): Promise<Servers> {
    if (!this.#started.has(name)) this.#started.set(name, await start());
    return this.#started.get(name)!;
  }

  #postgresFor(runtime: Runtime): Promise<Servers> {
    const versions = this.#versions.postgresVersions ?? [DEFAULT_POSTGRES_VERSIONS[runtime]];
    return this.#once(`Postgres ${versions}`, () => this.#startPostgres(versions));
  }

  async #startPostgres(versions: readonly number[]): Promise<Servers> {
    const given = env.OWED_TEST_POSTGRES_URL;
    if (given) return postgresServers([{ version: await postgresVersionAt(given), url: given }]);
    // Requested versions are required; a default may fall back to an installed version.
    const available = this.#versions.postgresVersions ?? versions.map(availablePostgresVersion);
    const starting = available.map(async (version) => this.#cleanup.use(await startPostgres(version)));
    await Promise.allSettled(starting); // so that those that did start are stopped if another did not
    return postgresServers((await Promise.all(starting)).map(({ version, url }) => ({ version, url })));
  }

  async #startMysql(version: string): Promise<Servers> {
    const given = this.#versions.mysqlVersions ? undefined : env.OWED_TEST_MYSQL_URL;
    const url = given || this.#cleanup.use(await startMysql({ version })).url;
    return {
      names: given ? "OWED_TEST_MYSQL_URL" : `MySQL ${version}`,
      env: { OWED_TEST_MYSQL_URL: url, OWED_TEST_MYSQL_VERSION: version },
    };
  }

  /** Starts the brokers and the newest Postgres. */
  async #startBrokers(): Promise<Servers> {
    installPackage(pgbouncer);
    const database = await this.#postgresFor("bun");
    const urls: Record<string, string> = {};
    for (const variable of brokerVariables) urls[variable] = this.#cleanup.use(await openBroker(variable)).url;
    return {
      names: `Redis, RabbitMQ, NATS, Kafka's mock, PgBouncer, ${database.names}`,
      env: { ...database.env, ...urls },
    };
  }
}

async function postgresVersionAt(url: string): Promise<number> {
  const sql = postgres(url, { max: 1 });
  const [row] = await sql`select current_setting('server_version_num')::int / 10000 as version`
    .catch((cause) => Promise.reject(new Error(`Cannot use OWED_TEST_POSTGRES_URL: ${cause.message}`)))
    .finally(() => sql.end());
  return row?.version;
}

function postgresServers(servers: readonly PostgresUrl[]): Servers {
  return {
    names: `Postgres ${servers.map(({ version }) => version).join(", ")}`,
    env: { OWED_TEST_POSTGRES_SERVERS: JSON.stringify(servers) },
  };
}

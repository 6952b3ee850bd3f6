import { randomUUID } from "node:crypto";
import { env } from "node:process";
import postgres from "postgres";
import { type Broker, openBroker } from "../../tests/support/brokers.ts";
import { temporaryFile } from "../../tests/support/databases.ts";
import { availablePostgresVersion } from "../../tests/support/postgres_binaries.ts";
import { startPostgres } from "../../tests/support/postgres_server.ts";

/** A database that is removed on disposal. */
export interface BenchDatabase extends AsyncDisposable {
  readonly url: string;
  /** Brings the database to an idle state before timing starts. */
  settle(): Promise<void>;
}

/** Contents that are written once, and copied for each run. Equal keys mean equal contents. */
export interface Template {
  readonly key: string;
  prepare(url: string): Promise<void>;
}

/** Provides databases and brokers, starting servers on first use. */
export class Resources implements AsyncDisposable {
  readonly #stack = new AsyncDisposableStack();
  readonly #brokers = new Map<Broker, Promise<string>>();
  readonly #templates = new Map<string, string>();
  #server: Promise<string> | undefined;

  /** Creates a database with durable commits, on the configured server or a private one with default settings. */
  async postgres(template?: Template): Promise<BenchDatabase> {
    const url = await (this.#server ??= this.#start());
    const original = template && await this.#prepared(template);
    const admin = postgres(url, { max: 1, onnotice: () => {} });
    const name = `bench_${randomUUID().slice(0, 8)}`;
    await admin`create database ${admin(name)} template ${admin(original ?? "template1")}`;
    return {
      url: Object.assign(new URL(url), { pathname: `/${name}` }).href,
      settle: () => settlePostgres(url, name),
      async [Symbol.asyncDispose]() {
        await admin`drop database if exists ${admin(name)} with (force)`;
        await admin.end();
      },
    };
  }

  /** Returns the name of the template's database, which is prepared on first use. */
  async #prepared({ key, prepare }: Template): Promise<string> {
    if (!this.#templates.has(key)) {
      const db = this.#stack.use(await this.postgres());
      await prepare(db.url);
      await db.settle();
      this.#templates.set(key, new URL(db.url).pathname.slice(1));
    }
    return this.#templates.get(key)!;
  }

  /** Returns the broker URL in the variable, or starts a private broker. */
  broker(variable: Broker): Promise<string> {
    const url = this.#brokers.get(variable) ?? openBroker(variable).then((broker) => this.#stack.use(broker).url);
    this.#brokers.set(variable, url);
    return url;
  }

  /** Creates a temporary file. All contestants use WAL mode with full syncs. */
  libsql(): Promise<BenchDatabase> {
    const file = temporaryFile("bench.db");
    return Promise.resolve({
      url: file.url,
      settle: () => Promise.resolve(),
      [Symbol.asyncDispose]: () => file[Symbol.asyncDispose](),
    });
  }

  async #start(): Promise<string> {
    return env.OWED_TEST_POSTGRES_URL ??
      this.#stack.use(await startPostgres(availablePostgresVersion(15), "durable")).url;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#stack.disposeAsync();
  }
}

async function settlePostgres(url: string, name: string): Promise<void> {
  const sql = postgres(url, { max: 1, database: name, onnotice: () => {} });
  try {
    await sql`vacuum analyze`;
    await sql`checkpoint`;
  } finally {
    await sql.end();
  }
}

/** Creates a database for one run. */
export type OpenDatabase = () => Promise<BenchDatabase>;

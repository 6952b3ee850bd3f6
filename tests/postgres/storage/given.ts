import { randomUUID } from "node:crypto";
import { Pool } from "pg";
import postgres, { type Row, type Sql, type TransactionSql } from "postgres3";
import type { Connections } from "../../../src/storage/postgres/connection/connections.ts";
import { listen, type ListenTimes } from "../../../src/storage/postgres/connection/listen.ts";
import { channelOf } from "../../../src/storage/postgres/identifiers.ts";
import { migrationsOf, type Step } from "../../../src/storage/postgres/migrations/migrations.ts";
import { Migrator } from "../../../src/storage/postgres/migrations/migrator.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { statementsOf } from "../../../src/storage/postgres/statements/statements.ts";
import type { ClaimedDelivery, NewEvent } from "../../../src/storage/contract/records.ts";
import { type Backend, backendOf } from "../../../src/storage/contract/backend.ts";
import { aDelivery, anEvent, range } from "../../suite/storage/samples.ts";
import { type FreshSchema, freshSchema } from "../../support/databases.ts";
import { postgresJsVersions } from "../../support/postgresjs.ts";

/** The drivers by name. */
export const drivers = ["postgres.js 3", "postgres.js 4", "pg"] as const;
export type DriverName = typeof drivers[number];

/**
 * An empty schema in a database of its own on the given server. There, other tests' snapshots neither keep dead rows
 * from being removed nor keep pages from being marked all-visible. Connect with the `url` of the result.
 */
export async function isolatedSchema(serverUrl: string): Promise<FreshSchema> {
  await using stack = new AsyncDisposableStack();
  const server = stack.adopt(postgres(serverUrl, { max: 1, onnotice: () => {} }), (sql) => sql.end());
  const name = `owed_test_${randomUUID().slice(0, 8)}`;
  await server.unsafe(`create database ${name}`);
  stack.defer(async () => void await server.unsafe(`drop database ${name} with (force)`));
  const url = new URL(serverUrl);
  url.pathname = `/${name}`;
  const place = stack.use(await freshSchema(url.href));
  const cleanup = stack.move();
  return { ...place, [Symbol.asyncDispose]: () => cleanup.disposeAsync() };
}

/** A storage's migrator, with what no storage option sets: the lock timeout, and further migrations. */
export function migratorOf(schema: string, lockTimeoutMs?: number, more: readonly Step[] = []): Migrator {
  return new Migrator(schema, statementsOf(schema), lockTimeoutMs, [...migrationsOf(schema), ...more]);
}

/** `Backend.listen`, with what no storage option sets: the timings, and the channel. */
export function listenTo(
  connections: Connections<unknown>,
  schema: string,
  onWake: () => void,
  { signal, times, channel = channelOf(schema) }: { signal: AbortSignal; times: ListenTimes; channel?: string },
): Promise<void> {
  return listen(connections, statementsOf(schema), channel, onWake, signal, times);
}

/** A migrated schema with a table of notes, and a storage on a client of the user's own. */
export class GivenSchema implements AsyncDisposable {
  readonly place: FreshSchema;
  readonly driver: DriverName;
  readonly storage: Backend;
  readonly #sql: Sql | undefined;
  readonly #pool: Pool | undefined;

  private constructor(place: FreshSchema, driver: DriverName, max: number) {
    this.place = place;
    this.driver = driver;
    const { url, schema } = place;
    if (driver === "pg") this.#pool = new Pool({ connectionString: url, max });
    else this.#sql = postgresJsVersions[driver](url, { max, onnotice: () => {} });
    this.storage = this.#pool
      ? backendOf(postgresStorage(this.#pool, { schema }))
      : backendOf(postgresStorage(this.#sql!, { schema }));
  }

  static async migrated(url: string, driver: DriverName, max = 4): Promise<GivenSchema> {
    return await GivenSchema.#migrate(new GivenSchema(await freshSchema(url), driver, max));
  }

  /** Like `migrated`, in a database of its own; see `isolatedSchema`. */
  static async isolated(url: string, driver: DriverName, max = 4): Promise<GivenSchema> {
    return await GivenSchema.#migrate(new GivenSchema(await isolatedSchema(url), driver, max));
  }

  static async #migrate(given: GivenSchema): Promise<GivenSchema> {
    await given.storage.migrate();
    await given.query(`create table ${given.table("notes")} (note text)`);
    return given;
  }

  /** The client that the storage was given. */
  get client(): unknown {
    return this.#pool ?? this.#sql;
  }

  table(name: string): string {
    return `${this.place.schema}.${name}`;
  }

  /** Runs SQL directly, bypassing the storage. */
  async query(text: string): Promise<readonly Row[]> {
    return [...await this.place.sql.unsafe(text)];
  }

  /** Runs SQL on a transaction of the driver. */
  async say(client: unknown, text: string): Promise<void> {
    if (this.driver === "pg") await (client as { query(text: string): Promise<unknown> }).query(text);
    else await (client as TransactionSql).unsafe(text);
  }

  /** A transaction as users' code opens it; rejects unless it committed. */
  async begin<R>(work: (client: unknown) => Promise<R>): Promise<R> {
    if (this.#sql) return (await this.#sql.begin(work)) as R;
    const client = await this.#pool!.connect();
    try {
      await client.query("begin");
      const result = await work(client);
      const { command } = await client.query("commit");
      if (command !== "COMMIT") throw new Error(`The server answered ${command}`);
      return result;
    } catch (error) {
      await client.query("rollback");
      throw error;
    } finally {
      client.release();
    }
  }

  async note(client: unknown, text: string): Promise<void> {
    await this.say(client, `insert into ${this.table("notes")} values ('${text}')`);
  }

  /** The notes that were committed. */
  async notes(): Promise<unknown[]> {
    return (await this.query(`select note from ${this.table("notes")} order by note`)).map(({ note }) => note);
  }

  /** Writes `count` events with one delivery each. */
  async fire(count = 1, receiverKey = "stock.reserve"): Promise<NewEvent[]> {
    const events = range(count).map(() => anEvent());
    const newDeliveries = events.map((event) => aDelivery(event, { receiverKey }));
    await this.storage.transaction((tx) => this.storage.append(tx, events, newDeliveries));
    return events;
  }

  claim(limit = 100, leaseMs = 60_000, keys: readonly string[] = ["stock.reserve"]): Promise<ClaimedDelivery[]> {
    return this.storage.claim({ worker: "w", limit, receivers: keys.map((key) => ({ key, leaseMs })) });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.storage.close();
    await this.#sql?.end({ timeout: 1 });
    await this.#pool?.end();
    await this.place[Symbol.asyncDispose]();
  }
}

import assert from "node:assert/strict";
import { Pool, type PoolClient, type PoolConfig } from "pg";
import {
  createOutbox,
  deliverPending,
  event,
  fire,
  joinTransaction,
  type Outbox,
  withTransactionType,
} from "../../../mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import type { FreshSchema } from "../../support/databases.ts";

const Placed = event<null>("order.placed", { key: () => "shop" });
const { receiver } = withTransactionType<PoolClient>();

/** Work on the client of an open transaction. */
export type Step = (client: PoolClient) => unknown;

/** Options of {@linkcode PgShop}. */
export interface PgShopOptions {
  readonly prepare?: boolean;
  readonly ordered?: boolean;
}

/** A pool of one connection, so that every statement meets the same session. */
export function onePgConnection(stack: AsyncDisposableStack, url: string, config: PoolConfig = {}): Pool {
  return stack.adopt(
    new Pool({ connectionString: url, max: 1, idleTimeoutMillis: 0, ...config }),
    (pool) => pool.end(),
  );
}

/** How often the session has run each of owed's prepared statements, by the name in its definition. */
export async function preparedRuns(pool: Pick<Pool, "query">): Promise<Record<string, number>> {
  const { rows } = await pool.query(`
    select substring(name from '^owed_(.+)_[0-9a-f]{16}') as name, sum(generic_plans + custom_plans)::int as runs
    from pg_prepared_statements where name like 'owed%' group by 1`);
  return Object.fromEntries(rows.map(({ name, runs }) => [name, runs]));
}

/** An application that shares its `pg` pool with an outbox. Each order's receiver has one attempt, and writes a row. */
export class PgShop implements AsyncDisposable {
  readonly outbox: Outbox<PoolClient>;
  /** Runs in the receiver's transaction, before its write. */
  inReceiver: Step = () => {};
  readonly #pool: Pool;
  readonly #place: FreshSchema;
  #placed = 0;
  #calls = 0;

  private constructor(pool: Pool, place: FreshSchema, { ordered = false, ...options }: PgShopOptions) {
    this.#pool = pool;
    this.#place = place;
    const bill = receiver(Placed, "bill", async (_, ctx) => {
      this.#calls++;
      const { client } = await ctx.transaction();
      await this.inReceiver(client);
      await client.query(`insert into ${place.schema}.bills default values`);
    }, { maxAttempts: 1, ordered });
    const storage = postgresStorage(pool, { schema: place.schema, ...options });
    this.outbox = createOutbox({ storage, receivers: [bill] });
  }

  static async open(pool: Pool, place: FreshSchema, options: PgShopOptions = {}): Promise<PgShop> {
    await postgresStorage(place.sql, { schema: place.schema }).migrate();
    await place.sql.unsafe(`create table if not exists ${place.schema}.bills ()`);
    return new PgShop(pool, place, options);
  }

  /** Fires in the outbox's transaction. */
  async place(beforeFire: Step = () => {}): Promise<void> {
    await this.outbox.transaction(async (tx) => {
      await beforeFire(tx.client);
      await fire(tx, Placed(null));
    });
    this.#placed++;
  }

  /** Fires in the application's transaction. */
  async placeJoined(beforeFire: Step = () => {}): Promise<void> {
    const client = await this.#pool.connect();
    try {
      await client.query("begin");
      const tx = joinTransaction(this.outbox, client);
      await fire(tx, Placed(null));
      await beforeFire(client);
      await fire(tx, Placed(null));
      await client.query("commit");
      this.#placed += 2;
    } catch (error) {
      await client.query("rollback");
      throw error;
    } finally {
      client.release();
    }
  }

  /** Delivers what is owed, and checks that each order so far has had one call of its receiver and one bill. */
  async deliver(): Promise<void> {
    await deliverPending(this.outbox);
    const { length: bills } = await this.#place.sql.unsafe(`select from ${this.#place.schema}.bills`);
    assert.deepEqual({ calls: this.#calls, bills }, { calls: this.#placed, bills: this.#placed });
  }

  /** Fires in both ways and delivers. After two rounds, a direct connection has prepared each kind of statement. */
  async trade(rounds = 1): Promise<void> {
    for (let round = 0; round < rounds; round++) {
      await this.place();
      await this.placeJoined();
      await this.deliver();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.outbox.close();
  }
}

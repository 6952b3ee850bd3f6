import type { Connection } from "mysql2/promise";
import type { DeliveryContext } from "../../mod.ts";
import type { Backend } from "../../src/storage/contract/backend.ts";
import { execute } from "../processes/e2e/app.ts";
import type { OpenDatabase, Row } from "../suite/storage/harness.ts";
import { takeTime, waitFor } from "../support/wait_for.ts";

/** Direct SQL access that bypasses the outbox. */
export interface DirectSql {
  /** The name of one of the outbox's tables, or of the ledger's, qualified and quoted. */
  table(name: string): string;
  /** Runs SQL and commits. */
  query(sql: string): Promise<readonly Row[]>;
  /** Runs SQL in a transaction of the driver. */
  execute(client: unknown, sql: string): Promise<readonly Row[]>;
  /** Whether successes are in a table of their own. */
  readonly hasHistory: boolean;
  /** The type to cast an id to. */
  readonly textType: string;
}

/** Direct access to a storage's database. Writes are serialized with the outbox's. */
export function directSqlOf(
  { storage, table, execute }: Pick<OpenDatabase, "storage" | "table" | "execute">,
): DirectSql {
  return {
    table,
    execute,
    query: (sql) => storage.transaction((tx) => execute(tx.client, sql)),
    hasHistory: hasSchema(storage),
    textType: storage.name === "MySQL" ? "char" : "text",
  };
}

/** Direct access to the database of a storage that `openStorage` opened. */
export function directSqlIn(storage: Backend): DirectSql {
  return directSqlOf({ storage, table: tablesOf(storage), execute: storage.name === "MySQL" ? onMysql : execute });
}

async function onMysql(client: unknown, sql: string): Promise<Row[]> {
  const [rows] = await (client as Connection).query(sql);
  return Array.isArray(rows) ? rows as Row[] : [];
}

/** Resolves a storage's default table names. */
export function tablesOf(storage: Backend): (name: string) => string {
  return (name) => hasSchema(storage) ? `owed.${name}` : `owed_${name}`;
}

function hasSchema({ name, capabilities }: Backend): boolean {
  return name !== "MySQL" && !capabilities.singleWriter;
}

/** How long to wait for a ledger write before repeating it. */
const WRITE_TIMEOUT_MS = 3_000;
/** Covers the recovery of a crashed server on a slow machine. */
export const LONGEST_OUTAGE_MS = 120_000;

/** The deliveries expected for a change, as `key` or `key target`. */
export type Owed = readonly string[];

type Who = Pick<DeliveryContext, "deliveryId" | "attempt">;

/**
 * An independent record of what happened, to compare with the outbox's tables. The producer records a change in the
 * firing transaction. A receiver records the start of an attempt in a separate commit, and its effect in the delivery's
 * transaction (or separately if it has none). A replay resets attempt numbers, so it needs an empty ledger.
 */
export class Ledger {
  readonly #beside: DirectSql;

  constructor(beside: DirectSql) {
    this.#beside = beside;
  }

  async create(): Promise<void> {
    const { table, query } = this.#beside;
    await query(`create table ${table("ledger_changes")} (event_id varchar(36) primary key, owed text not null)`);
    // No primary key: a crashed attempt restarts under the same number.
    await query(
      `create table ${table("ledger_attempts")} (delivery_id varchar(20) not null, attempt integer not null)`,
    );
    await query(`create table ${table("ledger_effects")} (delivery_id varchar(20) not null, attempt integer not null)`);
  }

  async clear(): Promise<void> {
    for (const name of ["changes", "attempts", "effects"]) {
      await this.#beside.query(`delete from ${this.#beside.table(`ledger_${name}`)}`);
    }
  }

  /** Records a change. Call it in the transaction that fires the event. */
  async changed(client: unknown, eventId: string, owed: Owed): Promise<void> {
    const values = `'${eventId}', '${owed.join(",")}'`;
    await this.#beside.execute(client, `insert into ${this.#beside.table("ledger_changes")} values (${values})`);
  }

  /**
   * Records an attempt. Call it first in a receiver. It retries until written, because failing here would still count
   * as an attempt. Slow writes are repeated too: detecting a lost connection can outlast the receiver's timeout.
   * Duplicate rows are harmless.
   */
  async began(who: Who): Promise<void> {
    const insert = `insert into ${this.#beside.table("ledger_attempts")} values ${valuesOf(who)}`;
    const tell = () => this.#beside.query(insert).then(() => true, () => false);
    const isTold = () => Promise.race([tell(), takeTime(WRITE_TIMEOUT_MS).then(() => false)]);
    await waitFor(isTold, { what: "the ledger" });
  }

  /** Records an effect in the receiver's transaction. */
  async worked(client: unknown, who: Who): Promise<void> {
    await this.#beside.execute(client, `insert into ${this.#beside.table("ledger_effects")} values ${valuesOf(who)}`);
  }

  /** Records the effect of a receiver that has no transaction. */
  async workedOutside(who: Who): Promise<void> {
    await this.#beside.query(`insert into ${this.#beside.table("ledger_effects")} values ${valuesOf(who)}`);
  }
}

function valuesOf({ deliveryId, attempt }: Who): string {
  return `('${deliveryId}', ${attempt})`;
}

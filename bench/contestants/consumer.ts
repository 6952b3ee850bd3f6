import type { TransactionSql } from "postgres";
import { check } from "../harness/benchmark.ts";
import type { Job } from "../harness/job.ts";
import { openTables } from "../harness/tables.ts";

/** Messages at once from a broker, which is the default of owed's consumer. */
export const CONCURRENCY = 10;
/** The longest that a consumer may take for its backlog. */
export const TIMEOUT_MS = 300_000;

/** Consumes a message by storing its ID and a business row in one transaction. */
export interface BenchConsumer extends AsyncDisposable {
  take(id: number): Promise<void>;
  /** Verifies that each of n messages was processed once. */
  check(n: number): Promise<void>;
}

/** The outcome of consuming a broker's backlog. */
export interface Consumed {
  /** From the first handler call until the consumer has acknowledged everything and stopped. */
  readonly seconds: number;
  /** The jobs' ids, in the order of the handler calls. */
  readonly ids: readonly number[];
}

/** Connects a consumer. */
export type OpenConsumer = (url: string, connections: number) => Promise<BenchConsumer>;

/** A handler's work on Postgres. */
export async function writeRow(tx: TransactionSql, { id, note }: Job): Promise<void> {
  await tx`insert into biz values (${id}, ${note})`;
}

/** Verifies that every message has a business row and a deduplication record. */
export async function checkConsumed(url: string, n: number, marks: string): Promise<void> {
  await using tables = openTables(url);
  const [rows, had] = await tables.numbers(`select (select count(*) from biz), (select count(*) from ${marks})`);
  check(rows === n && had === n, `${rows} rows and ${had} marks of ${n}`);
}

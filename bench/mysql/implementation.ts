/** Transactions at a time, for producers and for receivers that write. It is the relay's default. */
export const CONCURRENCY = 10;
export const EVENT_NAME = "bench.fired";
export const RECEIVER_KEY = "bench.receiver";

/** Commits a business row and its event. */
export interface MysqlProducer extends AsyncDisposable {
  fire(id: number): Promise<void>;
}

/** One way to fill and drain the outbox's tables. */
export interface Implementation {
  readonly name: string;
  producer(url: string): MysqlProducer;
  /**
   * Delivers a backlog of n. Returns the seconds from the first handler call to the last settlement.
   *
   * @param writes whether each delivery inserts a row in the transaction that acknowledges it
   */
  drain(url: string, n: number, writes: boolean): Promise<number>;
}

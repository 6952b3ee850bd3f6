type Query = (text: string, parameters: (string | number | null)[]) => PromiseLike<readonly object[]>;

/** An ORM's open transaction. `Storage.join` runs `query` on Postgres, and needs `connection` on MySQL. */
export class QueryHandle {
  readonly trx: unknown;
  readonly query: Query;
  readonly rejectsAfterEnd: boolean;
  readonly isOpen: (() => boolean | undefined) | undefined;
  /** Returns the transaction's mysql2 connection, or a promise of it. Throws or rejects if the ORM cannot give it. */
  readonly connection: (() => unknown) | undefined;

  constructor(
    trx: unknown,
    query: Query,
    rejectsAfterEnd: boolean,
    isOpen?: () => boolean | undefined,
    connection?: () => unknown,
  ) {
    this.trx = trx;
    this.query = query;
    this.rejectsAfterEnd = rejectsAfterEnd;
    this.isOpen = isOpen;
    this.connection = connection;
  }
}

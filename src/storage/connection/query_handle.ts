type Query = (
  text: string,
  parameters: (string | number | null)[],
  columnNames: readonly string[],
) => PromiseLike<readonly object[]>;

/**
 * An ORM's open transaction, in the form that the ORM adapters pass to `Backend.join`. It is a class so that a storage
 * can tell it from a driver's transaction with `instanceof`. Postgres runs its statements through `query`, and MySQL
 * needs `connection`.
 */
export class QueryHandle {
  /** The ORM's own transaction object. */
  readonly trx: unknown;
  /** Runs SQL in the transaction, and returns its rows as objects. */
  readonly query: Query;
  /** Whether the ORM refuses statements once the transaction has ended, so that none can reach a later transaction. */
  readonly rejectsAfterEnd: boolean;
  /** Asks the ORM whether the transaction is still open. Undefined if it cannot tell. */
  readonly isOpen: (() => boolean | undefined) | undefined;
  /** Returns the transaction's mysql2 connection, or a promise of it. Throws or rejects if the ORM cannot give it. */
  readonly connection: (() => unknown) | undefined;
  /** Returns the transaction's `pg` client, or a promise of it. Undefined if the ORM hides it. */
  readonly pgClient: (() => unknown) | undefined;

  constructor(
    trx: unknown,
    query: Query,
    rejectsAfterEnd: boolean,
    isOpen?: () => boolean | undefined,
    connection?: () => unknown,
    pgClient?: () => unknown,
  ) {
    this.trx = trx;
    this.query = query;
    this.rejectsAfterEnd = rejectsAfterEnd;
    this.isOpen = isOpen;
    this.connection = connection;
    this.pgClient = pgClient;
  }
}

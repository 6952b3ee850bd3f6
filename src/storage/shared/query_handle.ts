type Query = (text: string, parameters: (string | number | null)[]) => PromiseLike<readonly object[]>;

/** An ORM's open transaction that runs SQL but hides its connection. `Storage.join` accepts it on Postgres. */
export class QueryHandle {
  readonly trx: unknown;
  readonly query: Query;
  readonly rejectsAfterEnd: boolean;
  readonly isOpen: (() => boolean | undefined) | undefined;

  constructor(trx: unknown, query: Query, rejectsAfterEnd: boolean, isOpen?: () => boolean | undefined) {
    this.trx = trx;
    this.query = query;
    this.rejectsAfterEnd = rejectsAfterEnd;
    this.isOpen = isOpen;
  }
}

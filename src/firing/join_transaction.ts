import { coreOf, type Outbox } from "../core.ts";
import type { Tx } from "../declaration/context.ts";
import { commitWatcherOf } from "./commit_watcher.ts";
import { joinAny } from "./join_orm.ts";
import { TxScope } from "./transaction.ts";
import type { Backend } from "../storage/contract/backend.ts";

/**
 * Wraps an open transaction of your driver or ORM for `fire`. You or your framework commit it. On-commit receivers and
 * eager deliveries then run in the background; to await them, wrap the commit in `outbox.joining` instead.
 *
 * Given the `client` of one of the outbox's own transactions, it returns that transaction.
 *
 * @param trx the transaction; a pool or an ORM's root object is refused
 * @throws {TypeError} if `trx` is not an open transaction, or the outbox is closed
 *
 * @example Fire in your own transaction
 * ```ts no-run
 * import type { Sql } from "postgres";
 * import { event, fire, joinTransaction, type Outbox } from "@owed/outbox";
 *
 * const OrderPlaced = event<{ orderId: number }>("orders.placed");
 *
 * export const placeOrder = (sql: Sql, outbox: Outbox, orderId: number) =>
 *   sql.begin(async (trx) => {
 *     await trx`insert into orders (id) values (${orderId})`;
 *     await fire(joinTransaction(outbox, trx), OrderPlaced({ orderId }));
 *   });
 * ```
 */
export function joinTransaction<Client>(outbox: Outbox<Client>, trx: unknown): Tx<Client> {
  const core = coreOf(outbox, "join a transaction");
  return TxScope.ownerOf(core, trx) as Tx<Client> | undefined ??
    new WatchedScope(core, joinAny(core.storage as Backend<Client>, trx), true);
}

/**
 * The `Tx` that `joinTransaction` returns. The outbox is not told when this transaction ends, so each fire or savepoint
 * passes its post-commit work to the `CommitWatcher` straight away.
 */
class WatchedScope<Client> extends TxScope<Client> {
  // Returns a plain promise, so that the failure of an unawaited fire is reported as an unhandled rejection.
  override async track<R>(work: () => Promise<R>): Promise<R> {
    try {
      return await work();
    } finally {
      commitWatcherOf(this.core).watch(this.afterCommit.splice(0));
    }
  }
}

/**
 * Saves the round trip of BEGIN for receivers' transactions that follow each other directly: the commit of one also
 * begins the next. Nothing is sent in a transaction before the server has confirmed its start, so no statement can
 * autocommit.
 */
import { setImmediate } from "node:timers";
import type { Begun, Client, Statement } from "../drivers/client.ts";
import { codeOf } from "../drivers/errors.ts";
import { type Held, hold } from "../drivers/hold.ts";
import { CommitUnanswered, endsWithin } from "../../shared/deadline.ts";
import type { Connections } from "./connections.ts";

/**
 * One message, whose first error skips the rest. The SELECT fails in an aborted transaction, where COMMIT would report
 * no error. `COMMIT AND CHAIN` would carry over the access mode, even on a server that has become read-only.
 */
export const COMMIT_AND_BEGIN: Statement = {
  name: "owed_commit_and_begin",
  text: "select 1; commit; begin isolation level read committed",
};

/** A connection returns to its pool after this many transactions, so that the pool can retire it. */
const MAX_CHAIN_LENGTH = 100;

const QUERY_CANCELED = "57014";

/** A receiver's transaction. */
export interface ChainedTransaction<Tx> extends Held<Begun<Tx>> {
  readonly pool: Client<Tx>;
  /** Whether another transaction is likely to follow directly, so that `commitAndBegin` is worth using. */
  readonly isWorthChaining: boolean;
  /** Commits like `leave(true)`, and offers a new transaction on the same connection to the next `begin`. */
  commitAndBegin(): Promise<void>;
}

/** The driver's transaction scope, in which `length` transactions have committed so far. */
interface Chain<Tx> {
  readonly held: Held<Begun<Tx>>;
  readonly pool: Client<Tx>;
  length: number;
}

/** Opens receivers' transactions. */
export class TransactionChains<Tx> {
  readonly #connections: Connections<Tx>;
  /** Empty transactions, which are ended unless they are taken in this turn of the event loop. */
  readonly #spares: Chain<Tx>[] = [];
  /** Whether a transaction has committed in this turn of the event loop. */
  #hasJustCommitted = false;

  constructor(connections: Connections<Tx>) {
    this.#connections = connections;
  }

  /** Takes a spare transaction, or begins one. */
  async begin(): Promise<ChainedTransaction<Tx>> {
    const followsDirectly = this.#hasJustCommitted;
    const chain = this.#spares.pop() ?? await this.#open();
    const { held, pool } = chain;
    const connections = this.#connections;
    const ended = Promise.withResolvers<unknown>();
    void held.ended.then(ended.resolve);
    return {
      handle: held.handle,
      pool,
      ended: ended.promise,
      get isWorthChaining(): boolean {
        return followsDirectly && chain.length < MAX_CHAIN_LENGTH && connections.isUncontended(pool);
      },
      leave: async (keep, because) => {
        await held.leave(keep, because);
        if (keep) this.#onCommitted();
      },
      commitAndBegin: async () => {
        try {
          await held.handle.run(COMMIT_AND_BEGIN, [], null);
        } catch (error) {
          await held.leave(false, error).catch(() => {});
          // A cancel request may have hit BEGIN, after the commit.
          throw codeOf(error) === QUERY_CANCELED ? new CommitUnanswered(error) : error;
        }
        chain.length++;
        this.#spares.push(chain);
        this.#onCommitted();
        ended.resolve(undefined);
      },
    };
  }

  async #open(): Promise<Chain<Tx>> {
    let pool!: Client<Tx>;
    const held = await hold<Begun<Tx>>((body) =>
      this.#connections.transaction((tx, usedPool) => (pool = usedPool, body(tx)), { isBoundedByCaller: true })
    );
    return { held, pool, length: 0 };
  }

  #onCommitted(): void {
    if (this.#hasJustCommitted) return;
    this.#hasJustCommitted = true;
    setImmediate(() => {
      this.#hasJustCommitted = false;
      for (const spare of this.#spares.splice(0)) void this.#end(spare);
    });
  }

  /** No delivery times this out, and an unresponsive connection would keep its place in the pool forever. */
  async #end({ held, pool }: Chain<Tx>): Promise<void> {
    if (await endsWithin(held.leave(true).catch(() => {}), this.#connections.deadlineMs)) return;
    held.handle.cut?.();
    this.#connections.lost(pool, true);
  }
}

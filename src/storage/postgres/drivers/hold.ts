/**
 * Turns a driver's `begin(callback)` or `savepoint(callback)` into separate enter and leave calls. A receiver's
 * transaction needs that, because it opens in one call and ends in a later one, when the outcome is known.
 */

/** A driver's callback-style transaction or savepoint, held open until `leave` is called. */
export interface Held<Handle> {
  readonly handle: Handle;
  /** Resolves when the scope ends, with the error if it failed or lost its connection. Never rejects. */
  readonly ended: Promise<unknown>;
  /** Whether `leave` has told the driver to commit. */
  readonly isKept: boolean;
  /**
   * Commits if `keep` is true, and otherwise rolls back. Pass the causing error, if any, so that ROLLBACK is not sent
   * on a lost connection. That error is then thrown again.
   *
   * @throws the driver's error if the commit failed or the connection was lost.
   */
  leave(keep: boolean, because?: unknown): Promise<void>;
}

/** Thrown into the driver to make it roll back when there is no real error. `leave` swallows it. */
const UNDO = Symbol("undo");

/** Enters a scope; `run` calls the body with the scope's handle and rolls back when the body throws. */
export async function hold<Handle>(
  run: (body: (handle: Handle) => Promise<void>) => Promise<unknown>,
): Promise<Held<Handle>> {
  const entered = Promise.withResolvers<Handle>();
  const left = Promise.withResolvers<void>();
  const outcome = run((handle) => {
    entered.resolve(handle);
    return left.promise;
  });
  outcome.catch(entered.reject);
  left.promise.catch(() => {});
  const handle = await entered.promise;
  const held = {
    handle,
    ended: outcome.catch((reason) => reason),
    isKept: false,
    async leave(keep: boolean, because: unknown = UNDO): Promise<void> {
      held.isKept ||= keep;
      if (keep) left.resolve();
      else left.reject(because);
      try {
        await outcome;
      } catch (error) {
        if (error !== UNDO) throw error;
      }
    },
  };
  return held;
}

/**
 * Holds what an outbox or consumer remembers about its rows and earlier work: caches, cursors and printed warnings.
 * It is kept in one place so that `resetOutbox` can discard all of it. Counts of running work do not belong here.
 */

type States = Map<(owner: never) => unknown, unknown>;

/** By outbox, and then by owner, which is that outbox or one of its consumers. */
const statesByOutbox = new WeakMap<object, WeakMap<object, States>>();

const outboxesByConsumer = new WeakMap<object, object>();

/** Makes a reset of the outbox discard the consumer's state too. Call it before the consumer has any. */
export function resetWithOutbox(consumer: object, outbox: object): void {
  outboxesByConsumer.set(consumer, outbox);
}

/**
 * Returns the state that `create` made for this owner, calling it on first use and after a reset.
 *
 * @param create also identifies the state, so pass the same function each time
 */
export function stateOf<Owner extends object, State>(owner: Owner, create: (owner: Owner) => State): State {
  const outbox = outboxesByConsumer.get(owner) ?? owner;
  let owners = statesByOutbox.get(outbox);
  if (owners === undefined) statesByOutbox.set(outbox, owners = new WeakMap());
  let states = owners.get(owner);
  if (states === undefined) owners.set(owner, states = new Map());
  if (!states.has(create)) states.set(create, create(owner));
  return states.get(create) as State;
}

/** Discards the state of an owner, and of its consumers if it is an outbox. */
export function resetState(owner: object): void {
  statesByOutbox.delete(owner);
}

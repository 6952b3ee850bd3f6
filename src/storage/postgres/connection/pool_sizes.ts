/** Divides `maxConnections` among the pools that a storage creates from a URL or a factory. */

/** The default of `maxConnections`. */
export const DEFAULT_CONNECTIONS = 21;

/** One each for LISTEN, the relay's statements, a receiver's transaction and everything else. */
export const MIN_CONNECTIONS = 4;

/** The sizes of a factory's pools. */
export interface PoolSizes {
  /** Transactions and rare statements. */
  readonly work: number;
  /** The relay pool whose commits wait for the WAL flush: lease renewals, settlements and ordered claims. */
  readonly synchronous: number;
  /** The relay pool whose commits may skip that wait, for other claims. At 0 they use the synchronous pool. */
  readonly asynchronous: number;
}

/** Divides a connection limit among the pools, leaving one connection for LISTEN. */
export function poolSizes(maxConnections: number): PoolSizes {
  // Overlapping two claims gives most of the gain; a third connection adds little.
  const synchronous = maxConnections >= 12 ? 2 : 1;
  const asynchronous = maxConnections >= 16 ? 2 : maxConnections >= 8 ? 1 : 0;
  return { work: maxConnections - 1 - synchronous - asynchronous, synchronous, asynchronous };
}

/** The payload of every benchmark: about 100 bytes of JSON. */
export interface Job {
  readonly id: number;
  readonly kind: string;
  readonly note: string;
  /** The index of its receiver in a routed run; 0 by default. */
  readonly to?: number;
  /** How long its handler waits, as if for a remote service. */
  readonly callMs?: number;
  /** Its target, in a run with targets. */
  readonly target?: string;
  /** Whether it only competes with the measured jobs, and is not counted. */
  readonly background?: boolean;
}

/** Creates the job with this ID. */
export function jobOf(id: number): Job {
  return { id, kind: "order.placed", note: "x".repeat(64) };
}

/** The ordering key of a job. Jobs take the keys in turn. */
export function keyOf(id: number, keys: number): string {
  return `key-${id % keys}`;
}

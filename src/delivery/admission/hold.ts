/** The rule that keeps a due delivery from starting in this process. */
export type Hold =
  /** An operator paused its receiver, lane or target. */
  | "paused"
  /** Its lane, publisher or target is suspended after a deferral or an outage, or is being probed. */
  | "suspended"
  /** It would probably not end before the caller's deadline. */
  | "deadline"
  /** A delivery that may crash the process runs alone. */
  | "crashSuspect"
  /** Its receiver or target has reached its own `concurrency`. */
  | "concurrency"
  /** Its target has reached a limit that holds across processes. */
  | "targetLimit"
  /** The free slots are reserved for other receivers or targets. */
  | "reserved"
  /** No slot is free. */
  | "slots";

/** What keeps a process from using the database correctly, although its schema is complete. */

/** Relay features that need additional privileges. */
export interface RelayNeeds {
  /** Whether a receiver has a global limit. */
  readonly limited?: boolean;
  /** Whether the relay deletes events. */
  readonly prunes: boolean;
  /** Whether the relay has ordered receivers. */
  readonly ordered: boolean;
}

/** A privilege that a relay needs and this process lacks. */
export interface MissingPrivilege {
  /** The denied action, such as `update deliveries`. */
  readonly what: string;
  /** What to do about it. */
  readonly remedy: string;
  /** Whether the tables cannot be read either. */
  readonly hides: boolean;
}

/** What a process does with the database: it delivers with these features, or it consumes messages. */
export type Workload = RelayNeeds | "consumer";

/** A state of the database that gives wrong results although its schema is complete. */
export interface DatabaseFault {
  /** `fatal` means that the workload must not start. The other levels are those of `checkOutbox`'s findings. */
  readonly level: "fatal" | "error" | "warning" | "info";
  /** A description of the problem. */
  readonly what: string;
  /** SQL that repairs it, to be run by the owner of the tables. */
  readonly repair: string;
}

/** The names under which one application stores data. It has no consumers. */
export interface OwnNames {
  /** Its tables, apart from the outbox's. It creates all of them or none. */
  readonly tables: readonly string[];
  readonly app: string;
  readonly receivers: readonly string[];
  readonly events: readonly string[];
}

/** Something in a database that belongs to another application. */
export interface ForeignData {
  readonly kind: "table" | "application" | "receiver" | "event" | "consumer";
  readonly name: string;
}

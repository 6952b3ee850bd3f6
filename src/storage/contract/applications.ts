import type { Instant } from "../../util/instant.ts";

/** The kind of declaration whose `lastSeen` moves only if its definition changes, and so says since when it holds. */
export const LISTING = "listing";
/** Begins the kinds of declaration that name an application's events. Nothing reads their `lastSeen`. */
export const EVENT_KIND_PREFIX = "event ";

/** An SQL condition: whether a stored declaration stays as it is when it is declared again without a change. */
export function keepsItsTime(row: string): string {
  return `(${row}.kind = '${LISTING}' or ${row}.kind like '${EVENT_KIND_PREFIX}%')`;
}

/** One thing that an application declares. `announcing/declarations.ts` defines the kinds. */
export interface Declaration {
  readonly kind: string;
  /** Tells it from the application's other declarations of this kind. */
  readonly name: string;
  /** JSON text. */
  readonly definition: string;
}

/** A stored declaration. It stays until it is replaced, because an application may run only once a year. */
export interface DeclarationRecord extends Declaration {
  readonly app: string;
  /** When it was last written; but see `keepsItsTime`. */
  readonly lastSeen: Instant;
}

/**
 * The listings among stored declarations. Ignores a name whose processes only fire, because only a relay or pass ends
 * the listing of a removed receiver.
 */
export function listingRecords(records: readonly DeclarationRecord[]): DeclarationRecord[] {
  const delivering = new Set(records.filter(({ kind }) => kind === "delivers").map(({ app }) => app));
  return records.filter(({ app, kind }) => kind === LISTING && delivering.has(app));
}

/** The names of the events for which an application with a relay or pass lists a durable receiver. */
export function listedEventNames(records: readonly DeclarationRecord[]): Set<string> {
  const listings = listingRecords(records)
    .map(({ definition }): { eventName: string; hasEnded?: true } => JSON.parse(definition));
  return new Set(listings.filter(({ hasEnded }) => !hasEnded).map(({ eventName }) => eventName));
}

/** What a process declares about its application. */
export interface Profile {
  /** The `retention` setting. */
  readonly retentionMs: number;
  /** False if that is the default. */
  readonly isRetentionSet: boolean;
  /** Whether pruning is off and no retention is set, so that the application may want its events for ever. */
  readonly keepsEvents?: boolean;
  /** Set if a relay routes its events. Release 0.9.0 gives them no deliveries if it lists no receivers. */
  readonly isPlainProducer?: true;
  /** Release 0.9.0 never sets this, and gives the profiles of tests no name of their own either. */
  readonly isOutsideTest?: true;
  readonly events: readonly string[];
  /** The durable receivers, with the events that each gets. */
  readonly receivers: readonly { readonly key: string; readonly events: readonly string[] }[];
}

/** Whether a declaration's definition is a `Profile`. Its kind is then the role of the process that wrote it. */
export function isProfile<Row extends Declaration>(row: Row): row is Row & { readonly kind: "fires" | "delivers" } {
  return row.kind === "fires" || row.kind === "delivers";
}

/** When any release of an application last announced a receiver. */
export type LastAnnouncement = Omit<AnnouncedReceiver, "release">;

/** A receiver as a process has announced it. */
export interface AnnouncedReceiver {
  /** The receiver's key. */
  readonly receiverKey: string;
  /** The application that lists it. */
  readonly app: string;
  /** The application's release; empty without one. */
  readonly release: string;
  /** When it was announced last. */
  readonly lastSeen: Instant;
}

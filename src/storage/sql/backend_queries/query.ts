/**
 * This folder declares the queries that each backend writes itself, because their locks or index hints differ. The code
 * that calls them is shared, and the compiler checks each backend's statements against these types.
 */
import type { Instant } from "../../../util/instant.ts";

/** A query's arguments, and one row of its result. Without a `Row` type, its rows can only be counted. */
export interface Query<Arguments, Row = unknown> {
  readonly arguments: Readonly<Arguments>;
  readonly row: Row;
}

/** An argument that may have no value, which a statement sees as null. */
export type Optional<T> = T | null | undefined;

/** The time that a test supplies. Without it, the database's clock applies. */
export type Now = Optional<Instant>;

/** Ids or keys. */
export type List = readonly string[];

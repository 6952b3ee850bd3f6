/**
 * Passes receivers to a statement, each with the position in its queue at which the scan starts. Without a cursor, each
 * claim would read past the index entries of all deliveries that were settled since the last vacuum.
 *
 * A late commit or an expired lease can leave a claimable row behind a cursor. The relay looks for those separately,
 * with `firstDue`, and moves its cursors back.
 */
import type { Position } from "../../../contract/backend.ts";
import { stamp } from "../../timestamps.ts";
import * as parameter from "../parameter.ts";

/** A receiver, and where to start reading its queue. Without `from`, the scan starts at the beginning. */
export interface ReceiverCursor {
  readonly key: string;
  readonly from?: Position | undefined;
}

/** The SQL of a cursor's parts. */
export interface CursorSql {
  readonly key: string;
  readonly availableAt: string;
  readonly id: string;
}

/** A JSON list of cursors. */
export const CURSORS: parameter.Type<readonly ReceiverCursor[]> = parameter.json((cursors) =>
  cursors.map(({ key, from }) => from ? { key, available_at: stamp(from.availableAt), id: from.id } : { key })
);

/** The first cursor of a `CURSORS` parameter. */
export function firstCursorIn(cursors: string): CursorSql {
  return cursorOf(`${cursors} -> 0`);
}

/** A `CURSORS` parameter as three parallel arrays. */
export function cursorArraysIn(cursors: string): CursorSql {
  const { key, availableAt, id } = cursorOf("element.value");
  const arrayOf = (part: string): string => `array(select ${part} from json_array_elements(${cursors}) element)`;
  return { key: arrayOf(key), availableAt: arrayOf(availableAt), id: arrayOf(id) };
}

/**
 * A `CURSORS` parameter as a table; follow it with an alias such as `receiver(key, available_at, id)`. The planner
 * expects 10 rows of arrays, but 100 of `json_to_recordset`.
 */
export function cursorsIn(cursors: string): string {
  const { key, availableAt, id } = cursorArraysIn(cursors);
  return `unnest(${key}, ${availableAt}, ${id})`;
}

function cursorOf(json: string): CursorSql {
  return {
    key: `(${json} ->> 'key')`,
    availableAt: `coalesce((${json} ->> 'available_at')::timestamptz, '-infinity')`,
    id: `coalesce((${json} ->> 'id')::bigint, 0)`,
  };
}

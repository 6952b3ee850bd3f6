import { type OneEvent, sparseOf } from "../../shared/one_event.ts";
import { CLOCK, type Tables } from "./fragments.ts";

/** One insert per table, with numbered parameters instead of JSON. */
export interface AppendOne {
  /** Parameters: id, name, version, payload, the optional columns that are set, now. */
  readonly event: string;
  /** Parameters: event id, now, then receiver, max attempts and ordering key per delivery. Empty without deliveries. */
  readonly deliveries: string;
}

/** Builds the inserts for one event whose deliveries have no target or schedule. */
export function appendOne({ events, deliveries }: Tables, shape: OneEvent): AppendOne {
  const { hasNow, deliveryCount, isOrdered } = shape;
  const sparse = sparseOf(shape);
  const eventNow = hasNow ? `?${5 + sparse.length}` : CLOCK;
  const event = new Map([
    ["id", "?1"],
    ["name", "?2"],
    ["version", "?3"],
    ["payload", "?4"],
    ["occurred_at", eventNow],
    ["recorded_at", eventNow],
    ...sparse.map((column, i) => [column, `?${5 + i}`] as const),
  ]);
  let last = hasNow ? 2 : 1;
  const now = hasNow ? "?2" : CLOCK;
  const row = () => `(?1, '', x'', ${now}, ${now}, ?${++last}, ?${++last}${isOrdered ? `, ?${++last}` : ""})`;
  const rows = Array.from({ length: deliveryCount }, row);
  return {
    event: `insert into ${events} (${[...event.keys()]}) values (${[...event.values()]})`,
    deliveries: deliveryCount === 0
      ? ""
      : `insert into ${deliveries} (event_id, target, target_digest, available_at, owed_since,
      receiver_key, max_attempts${isOrdered ? ", order_key" : ""}) values ${rows}`,
  };
}

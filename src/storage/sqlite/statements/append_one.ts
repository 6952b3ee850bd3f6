/**
 * The statements for the common `fire()`: one event without a dedupe key, whose deliveries have no target or schedule.
 * They name only the columns that have a value and parse no JSON, which makes them much faster to prepare than the
 * general ones. For two receivers, they read:
 *
 * ```sql
 * insert into owed_events (id, name, version, payload, occurred_at, recorded_at) values (...);
 * insert into owed_deliveries (event_id, target, target_digest, available_at, owed_since, receiver_key, max_attempts)
 * values (...), (...);
 * ```
 */
import type { NewDelivery, NewEvent } from "../../contract/records.ts";
import { type OneEvent, optionalColumnsOf } from "../../sql/one_event.ts";
import type { Now } from "../../sql/backend_queries/query.ts";
import { optional } from "../../sql/statement.ts";
import { CLOCK } from "./fragments/time.ts";
import * as parameter from "./parameter.ts";
import { type SqliteStatement, statement } from "./statement.ts";
import type { Tables } from "./tables.ts";

/** One insert for each table. */
export interface AppendOne {
  readonly event: SqliteStatement<EventArguments>;
  /** Missing if the event has no deliveries. */
  readonly deliveries?: SqliteStatement<DeliveryArguments>;
}

/** A statement binds only the fields that it uses. */
interface EventArguments extends Omit<NewEvent, "dedupeKey"> {
  readonly now: Now;
}

/** Each delivery has parameters of its own, numbered from 0. */
interface DeliveryArguments {
  readonly eventId: string;
  readonly now: Now;
  [receiverKey: `receiverKey${number}`]: string;
  [maxAttempts: `maxAttempts${number}`]: number;
  [orderKey: `orderKey${number}`]: string | null;
}

/** The SQL of a row's values, by column. */
type Values = Record<string, string>;

/** Builds the inserts for a shape. */
export function appendOne(tables: Tables, shape: OneEvent): AppendOne {
  const event = insertEvent(tables, shape);
  return shape.deliveryCount === 0 ? { event } : { event, deliveries: insertDeliveries(tables, shape) };
}

/** The arguments of `AppendOne.deliveries`. */
export function deliveryArguments(eventId: string, deliveries: readonly NewDelivery[], now: Now): DeliveryArguments {
  const args: DeliveryArguments = { eventId, now };
  for (const [index, { receiverKey, maxAttempts, orderKey }] of deliveries.entries()) {
    args[`receiverKey${index}`] = receiverKey;
    args[`maxAttempts${index}`] = maxAttempts;
    args[`orderKey${index}`] = orderKey;
  }
  return args;
}

function insertEvent({ events }: Tables, shape: OneEvent): SqliteStatement<EventArguments> {
  return statement<EventArguments>({
    parameters: {
      id: parameter.text,
      name: parameter.text,
      version: parameter.integer,
      payload: parameter.text,
      key: optional(parameter.text),
      topic: optional(parameter.text),
      occurredAt: optional(parameter.timestamp),
      actor: optional(parameter.text),
      actorLabel: optional(parameter.text),
      scope: optional(parameter.text),
      correlationId: optional(parameter.text),
      causationId: optional(parameter.text),
      trace: optional(parameter.text),
      suppressedReason: optional(parameter.text),
      retentionSeconds: optional(parameter.integer),
      deleteWhen: optional(parameter.text),
      now: optional(parameter.timestamp),
    },
    sql: (given) => {
      const { id, name, version, payload } = given;
      const now = shape.hasNow ? given.now : CLOCK;
      const event: Values = { id, name, version, payload, occurred_at: now, recorded_at: now };
      for (const { field, column } of optionalColumnsOf(shape)) event[column] = given[field];
      return insertRows(events, [event]);
    },
  });
}

function insertDeliveries({ deliveries }: Tables, shape: OneEvent): SqliteStatement<DeliveryArguments> {
  const parameters = { eventId: parameter.text, now: optional(parameter.timestamp) };
  for (let index = 0; index < shape.deliveryCount; index++) {
    Object.assign(parameters, {
      [`receiverKey${index}`]: parameter.text,
      [`maxAttempts${index}`]: parameter.integer,
      [`orderKey${index}`]: optional(parameter.text),
    });
  }
  return statement<DeliveryArguments>({
    parameters,
    sql: (given) => {
      const now = shape.hasNow ? given.now : CLOCK;
      const rows = Array.from({ length: shape.deliveryCount }, (_, index): Values => ({
        event_id: given.eventId,
        target: "''",
        target_digest: "x''",
        available_at: now,
        owed_since: now,
        receiver_key: given[`receiverKey${index}`]!,
        max_attempts: given[`maxAttempts${index}`]!,
        ...shape.isOrdered && { order_key: given[`orderKey${index}`]! },
      }));
      return insertRows(deliveries, rows);
    },
  });
}

function insertRows(table: string, rows: readonly Values[]): string {
  const lists = rows.map((row) => `(${Object.values(row).join(", ")})`);
  return `insert into ${table} (${Object.keys(rows[0]!).join(", ")}) values ${lists.join(", ")}`;
}

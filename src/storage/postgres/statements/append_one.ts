/**
 * The statement for the common `fire()`: one event without a dedupe key. It is generated for the event's shape, so that
 * it names only the columns that have a value. For one receiver, in a transaction of ours, it reads:
 *
 * ```sql
 * with inserted_event as (
 *   insert into owed.events (id, name, version, payload, occurred_at, recorded_at) values (...)
 * ),
 * inserted_deliveries as (
 *   insert into owed.deliveries (event_id, receiver_key, max_attempts, available_at, owed_since) values (...)
 * )
 * select 1 where false
 * ```
 */
import type { NewDelivery, NewEvent } from "../../contract/records.ts";
import { JSON_DELIVERIES, type OneEvent, optionalColumnsOf } from "../../sql/one_event.ts";
import type { Now } from "../../sql/backend_queries/query.ts";
import { optional, type ParameterSql } from "../../sql/statement.ts";
import { digestOf, dueTimeOf, NEW_DELIVERIES, newDeliveriesIn } from "./fragments/deliveries.ts";
import { isInMarkedTransaction, MARK } from "./fragments/session.ts";
import * as parameter from "./parameter.ts";
import { type PostgresStatement, statement } from "./statement.ts";

/** The event's fields, and its deliveries both as a list and one by one. A statement binds only those that it uses. */
export interface AppendOneArguments extends Omit<NewEvent, "dedupeKey"> {
  readonly now: Now;
  readonly mark: string | null;
  readonly deliveries: readonly NewDelivery[];
  [receiverKey: `receiverKey${number}`]: string;
  [maxAttempts: `maxAttempts${number}`]: number;
  [orderKey: `orderKey${number}`]: string | null;
}

/** The SQL of a row's values, by column. */
type Values = Record<string, string>;

const PARAMETERS = {
  id: parameter.uuid,
  name: parameter.text,
  version: parameter.integer,
  payload: parameter.jsonText,
  key: optional(parameter.text),
  topic: optional(parameter.text),
  occurredAt: optional(parameter.timestamp),
  actor: optional(parameter.text),
  actorLabel: optional(parameter.text),
  scope: optional(parameter.jsonText),
  correlationId: optional(parameter.text),
  causationId: optional(parameter.text),
  trace: optional(parameter.jsonText),
  suppressedReason: optional(parameter.text),
  retentionSeconds: optional(parameter.bigint),
  deleteWhen: optional(parameter.text),
  now: optional(parameter.timestamp),
  mark: MARK,
  deliveries: NEW_DELIVERIES,
};

/** Builds the statement for a shape. It returns a row only if it wrote nothing, because the transaction had ended. */
export function appendOne(owed: string, shape: OneEvent): PostgresStatement<AppendOneArguments> {
  const parameters = { ...PARAMETERS };
  for (let index = 0; index < shape.deliveryCount; index++) {
    Object.assign(parameters, {
      [`receiverKey${index}`]: parameter.text,
      [`maxAttempts${index}`]: parameter.integer,
      [`orderKey${index}`]: optional(parameter.text),
    });
  }
  return statement<AppendOneArguments>({
    name: "append_one",
    parameters,
    sql: (given) => appendSql(owed, shape, shape.hasNow ? given : { ...given, now: "statement_timestamp()" }),
  });
}

/** The arguments of the statement for this shape. */
export function appendOneArguments(
  shape: OneEvent,
  event: NewEvent,
  { deliveries, now, mark }: Pick<AppendOneArguments, "deliveries" | "now" | "mark">,
): AppendOneArguments {
  const args: AppendOneArguments = { deliveries, now, mark, ...event };
  for (let index = 0; index < shape.deliveryCount; index++) {
    const { receiverKey, maxAttempts, orderKey } = deliveries[index]!;
    args[`receiverKey${index}`] = receiverKey;
    args[`maxAttempts${index}`] = maxAttempts;
    args[`orderKey${index}`] = orderKey;
  }
  return args;
}

// Both inserts are CTEs so that `events` is locked before `deliveries`, the order that migrations use. The table of the
// main statement would be locked before those of its CTEs.
function appendSql(owed: string, shape: OneEvent, parameters: ParameterSql<AppendOneArguments>): string {
  const { id, name, version, payload, now, mark } = parameters;
  const event: Values = { id, name, version, payload, occurred_at: now, recorded_at: now };
  for (const { field, column } of optionalColumnsOf(shape)) event[column] = parameters[field];

  if (!shape.hasMark) {
    const insertEvent = insertRows(`${owed}.events`, [event]);
    if (shape.deliveryCount === 0) return insertEvent;
    return `
      with inserted_event as (${insertEvent}),
      inserted_deliveries as (${insertDeliveries(owed, shape, parameters)})
      select 1 where false`;
  }

  const isEventInserted = "exists (select from inserted_event)";
  const inserts = [
    `inserted_event as (${insertRows(`${owed}.events`, [event], isInMarkedTransaction(mark))} returning 1)`,
  ];
  if (shape.deliveryCount !== 0) {
    inserts.push(`inserted_deliveries as (${insertDeliveries(owed, shape, parameters, isEventInserted)})`);
  }
  return `with ${inserts.join(", ")} select 1 where not ${isEventInserted}`;
}

// Ids decide the order of delivery. Both forms assign them in the order of the input.
function insertDeliveries(
  owed: string,
  shape: OneEvent,
  parameters: ParameterSql<AppendOneArguments>,
  onlyIf?: string,
): string {
  const { id, now, deliveries } = parameters;
  if (shape.deliveryCount === JSON_DELIVERIES) {
    return `
      insert into ${owed}.deliveries (
        event_id, receiver_key, target, target_digest, max_attempts, order_key,
        due_at, available_at, owed_since
      )
      select
        ${id}, receiver_key, target, ${digestOf("target")}, max_attempts, order_key,
        ${dueTimeOf("delivery", now)}, greatest(${dueTimeOf("delivery", now)}, ${now}), ${now}
      from ${newDeliveriesIn(deliveries)} delivery
      where ${onlyIf ?? "true"}`;
  }
  const rows = Array.from({ length: shape.deliveryCount }, (_, index): Values => ({
    event_id: id,
    receiver_key: parameters[`receiverKey${index}`]!,
    max_attempts: parameters[`maxAttempts${index}`]!,
    available_at: now,
    owed_since: now,
    ...shape.isOrdered && { order_key: parameters[`orderKey${index}`]! },
  }));
  return insertRows(`${owed}.deliveries`, rows, onlyIf);
}

/** Inserts rows in the form that is cheapest to parse and plan. That is VALUES, but VALUES takes no condition. */
function insertRows(table: string, rows: readonly Values[], onlyIf?: string): string {
  const insert = `insert into ${table} (${Object.keys(rows[0]!).join(", ")})`;
  const lists = rows.map((row) => Object.values(row).join(", "));
  const values = `values ${lists.map((list) => `(${list})`).join(", ")}`;
  if (onlyIf === undefined) return `${insert} ${values}`;
  if (rows.length === 1) return `${insert} select ${lists[0]} where ${onlyIf}`;
  return `${insert} select * from (${values}) new_rows where ${onlyIf}`;
}

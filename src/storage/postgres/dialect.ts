/** The parts of the shared reads, as Postgres spells them. */
import type { Column } from "../sql/columns.ts";
import type { Dialect, Named, Newest, SearchPath } from "../sql/dialect.ts";
import { consumersOf, isOfReceiver } from "../sql/fragments.ts";
import type { List, Now } from "../sql/queries/query.ts";
import { raw, type Sql, sql, when } from "../sql/template.ts";
import type { Parameter } from "./drivers/client.ts";
import { encodeInstant, stamp } from "./rows.ts";
import { IS_HELD, keysOf, LOW_ROW_ESTIMATE } from "./statements/fragments.ts";

/** Every column is sent as text, so that no driver's type parsers apply. */
export function boundSelect(
  columns: readonly Column<unknown>[],
  rest: Sql,
  isPacked: boolean,
): { text: string; parameters: Parameter[] } {
  const parameters: Parameter[] = [];
  const render = (part: Sql): string =>
    part.render((value) => {
      const position = parameters.push(typeof value === "bigint" ? stamp(value) : value);
      return `$${position}::${
        typeof value === "number" ? "int" : typeof value === "bigint" ? "text::timestamptz" : "text"
      }`;
    });
  const list = columns.map(({ expression, isTime }) =>
    isTime ? encodeInstant(render(expression)) : `(${render(expression)})::text`
  ).join(", ");
  const text = isPacked
    ? `select coalesce(json_agg(r), '[]')::text from (select array[${list}] as r ${render(rest)}) packed`
    : `select ${list} ${render(rest)}`;
  return { text, parameters };
}

/** Takes the quoted name of a schema. */
export function postgresDialect(owed: string): Dialect {
  const table = (name: string): Sql => raw(`${owed}.${name}`);
  const [events, deliveries] = [table("events"), table("deliveries")];

  /** The matching rows of both tables, with the columns of `deliveries`. The view has no `xmax` for `isRunning`. */
  const everyDelivery = (condition: Sql): Sql =>
    sql`(
      select d.id, d.event_id, d.receiver_key, d.target, d.stored_status as status, d.attempts, d.max_attempts, d.lapses,
        d.available_at, d.due_at, d.owed_since, d.claimed_by, d.claimed_at, d.leased_until, d.completed_at, d.last_error,
        (select h.xmax from ${deliveries} h where h.id = d.id) as xmax
      from (select * from ${table("every_delivery")} d where ${condition}) d) d where true`;

  /** Reads a partial index for one receiver `k` at a time, so that the plan does not depend on statistics. */
  const perReceiver: Dialect["perReceiver"] = (rows, select) => {
    const predicate = `d.completed_at ${rows === "owed" ? "is null" : "is not null"}`;
    const source = `${owed}.deliveries d where d.receiver_key = k.receiver_key and ${predicate}
      and ${rows === "owed" ? "true" : "d.status in ('dead', 'orphaned')"}`;
    const keys = `with recursive ${keysOf(owed, "k", predicate)} select * from k ${LOW_ROW_ESTIMATE}`;
    return sql`select d.* from (${raw(keys)}) k cross join lateral (${select(raw(source))} offset 0) d`;
  };

  /**
   * Merging the tables needs the next match of each, so every page would read all of `history` if that has none. Rows
   * below a full page from `deliveries` cannot be wanted.
   */
  const isNewEnough = ({ condition, limit }: Newest): Sql =>
    sql`d.id >= coalesce((
      select d.id from ${deliveries} d where ${condition} order by d.id desc limit 1 offset ${limit}), 0)`;

  function searched(path: SearchPath, newest?: Newest): Sql {
    if (path.by === "scan") return everyDelivery(when(newest, isNewEnough));
    if (path.by === "phase") {
      const owedPhases = path.phases.filter((phase) => phase === "owed").length;
      const condition = owedPhases === 0 ? "is not null" : owedPhases === path.phases.length ? "is null" : undefined;
      return sql`${deliveries} d where ${when(condition, (is) => raw(`d.completed_at ${is}`))}`;
    }
    const condition = path.by === "ids"
      ? among("d.id", path.ids, "bigint")
      : path.by === "event"
      ? sql`d.event_id = ${path.eventId}::uuid`
      : sql`d.event_id = any(array(select id from ${events} where key = ${path.key}))`;
    // OFFSET keeps the planner from walking all ids in order, in the hope of reaching the limit early.
    return everyDelivery(sql`${condition} offset 0`);
  }

  return {
    table,
    clock,
    uuid: (id) => sql`${id}::uuid`,
    rowId: (id) => sql`${id}::bigint`,
    opaque: (value) => sql`(select ${value})`,
    asText: (uuid) => raw(`${uuid}::text`),
    hex: (bytes) => raw(`encode(${bytes}, 'hex')`),
    among,
    bytewise,
    // The collation makes a sort by long, similar texts cheap.
    grouped: (text) => ({ key: bytewise(text), value: bytewise(text) }),
    likeIgnoringCase: (text, pattern) => sql`lower(${bytewise(text)}) like ${pattern}`,
    // The OR keeps this from becoming a join, for which the planner would scan `deliveries`.
    hasEventName: (name) =>
      sql`(false or exists (select from ${events} e where e.id = d.event_id and e.name = ${name}))`,
    isRunning: (now) =>
      sql`case when d.leased_until is null then false when d.leased_until > ${clock(now)} then true
      else ${raw(IS_HELD)} end`,
    queueAt: raw("d.available_at"),
    endedStatus: raw("d.status"),
    keyInOrder: raw("case when d.target = '' then d.order_key else left(d.order_key, -65) end"),

    events: ({ above, below }, ids) =>
      sql`${events} e where e.id > ${above}::uuid and e.id < ${below}::uuid
        and ${when(ids, (list) => among("e.id", list, "uuid"))}`,
    // Materialized, because a limit makes a sequential scan look cheap to the planner.
    correlatedEvents: (id) =>
      sql`(with c as materialized (select id from ${events} where correlation_id = ${id}) table c) e where true`,
    owed: sql`${deliveries} d where d.completed_at is null`,
    perReceiver,
    failures(receiverKey) {
      const isSelected = when(receiverKey, (key) => sql`k.receiver_key = ${key}`);
      const select = (source: Sql): Sql =>
        sql`select d.id, d.event_id, d.receiver_key, d.target, d.status, d.available_at, d.completed_at, d.last_error
          from ${source} and d.status in ('failed', 'dead', 'orphaned') and ${isSelected}`;
      return sql`(${perReceiver("owed", select)} union all ${perReceiver("deadOrOrphaned", select)}) d where true`;
    },
    blocking: sql`${deliveries} d where d.order_key is not null and d.status = 'dead' and d.passed_at is null`,
    // The collation matches only the target indexes.
    owedToTarget: (receiverKey, digest) =>
      sql`${deliveries} d where d.receiver_key collate "C" = ${receiverKey} and d.completed_at is null
        and d.target_digest is not null and d.target_digest = decode(${digest}, 'hex')`,
    deliveries: (named) => everyDelivery(isNamed(named)),
    unsuccessful: (named) => sql`${deliveries} d where ${isNamed(named)}`,
    search: (path, _narrow, newest) => ({ rows: searched(path, newest), id: raw("d.id") }),
    // OFFSET hides the read's order by id, for which the planner could scan the whole inbox.
    owedMessages: sql`(select * from ${table("inbox")} where completed_at is null offset 0) d where true`,
    inKeyOrder: (name) => sql`${table(name)} d where true`,
    ofEachConsumer: (name, condition) =>
      sql`(${consumersOf(table(name))}) c cross join lateral (
        select * from ${table(name)} d where d.consumer = c.consumer and ${condition} offset 0) d where true`,

    queuePage: (source, { only, after, limit }) =>
      sql`${source} and ${isOfReceiver(only)}
        and (d.receiver_key, d.available_at, d.id) > (${after.receiverKey}, ${after.availableAt}, ${after.id}::bigint)
      order by d.receiver_key, d.available_at, d.id limit ${limit}`,
    // BETWEEN instead of equality: with a constant key the sort reduces to id, and the planner might scan the primary key.
    endedPage: (status, { only, after, limit }) =>
      sql`${deliveries} d where d.completed_at is not null and d.status = ${status}
        and ${when(only, (key) => sql`d.receiver_key between ${key} and ${key}`)}
        and (d.receiver_key, d.status, d.id) > (${after.receiverKey}, ${status}, ${after.id}::bigint)
      order by d.receiver_key, d.status, d.id limit ${limit}`,
  };
}

/** Stable, so that index conditions can use it. */
function clock(now: Now): Sql {
  return now === null || now === undefined ? raw("statement_timestamp()") : sql`${now}`;
}

/** Lists are sent as JSON; see `statementsOf`. */
function among(expression: string | Sql, list: List, type = "text"): Sql {
  return sql`${raw(expression)} = any(array(
    select v::${raw(type)} from json_array_elements_text(${JSON.stringify(list)}::json) v))`;
}

function bytewise(text: string): Sql {
  return raw(`${text} collate "C"`);
}

function isNamed({ ids, eventIds }: Named): Sql {
  return sql`${when(ids, (list) => among("d.id", list, "bigint"))}
    and ${when(eventIds, (list) => among("d.event_id", list, "uuid"))}`;
}

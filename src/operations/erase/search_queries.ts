// Searches the stored rows for a key or actor. No index serves this, so each search scans its table.
import { Buffer } from "node:buffer";
import { type Column, largeText, mapped, nullable, text } from "../../storage/sql/columns.ts";
import { ALL_EVENTS } from "../../storage/sql/fragments.ts";
import { Reader } from "../../storage/sql/reader.ts";
import type { Runner } from "../../storage/sql/runner.ts";
import { joined, raw, type Sql, sql, when } from "../../storage/sql/template.ts";
import type { SearchTerm } from "./search_term.ts";

/** Few, because a row may take a megabyte. */
const PAGE_ROWS = 100;
/** The most rows that one statement examines, so that the size of a table cannot make it time out. */
export const WINDOW_ROWS = 10_000;

/** The ids between two bounds, which are not included. */
interface IdRange {
  readonly above?: string | undefined;
  readonly below?: string | undefined;
}

/** `name` identifies something, `text` and `json` may quote it, and `bytes` is a message's body. */
type ColumnType = "name" | "text" | "json" | "bytes";

/** A table to search. */
interface SearchedTable<Name extends string, Owner> {
  /** The text after `from`, with a `where` clause that keeps the rows whose `id` is in the range. */
  readonly source: (range: IdRange) => Sql;
  readonly alias: string;
  /** False for a table of short rows that has no column `id`. Default: true. */
  readonly isPaged?: boolean;
  /** The columns that say whose row it is. */
  readonly owner: { readonly [Field in keyof Owner]: Column<Owner[Field]> };
  readonly columns: Readonly<Record<Name, ColumnType>>;
}

/** A row that holds the term, with the values of the columns that do. */
export type Holder<Name extends string, Owner> = Owner & { readonly values: Partial<Record<Name, string>> };

/** Finds the rows that hold a term in any column that stores the application's text. */
export function searchQueries(runner: Runner) {
  const db = runner.dialect;
  const reader = new Reader(runner, "search for what an erasure leaves");

  function expressionOf(column: string, type: ColumnType): Sql {
    if (type === "bytes") return sql`lower(${db.hex(column)})`;
    return type === "json" ? db.asText(column) : raw(column);
  }

  /** Whether the text occurs anywhere. Unlike `like`, `replace` treats case and Unicode alike in all databases. */
  function mayHold(column: string, type: ColumnType, term: SearchTerm): Sql[] {
    const stored = expressionOf(column, type);
    if (!term.isDistinctive) return type === "name" ? [sql`${stored} = ${term.value}`] : [];
    const spellings = type === "name" || type === "text" ? [term.value] : term.spellings;
    return spellings.map((spelling) => type === "bytes" ? Buffer.from(spelling).toString("hex") : spelling)
      .map((spelling) => sql`replace(${stored}, ${spelling}, '') <> ${stored}`);
  }

  function valueOf(column: string, type: ColumnType): Column<string | null> {
    const value = largeText(expressionOf(column, type));
    return nullable(type === "bytes" ? mapped(value, (hex) => Buffer.from(hex, "hex").toString()) : value);
  }

  /** The database finds the candidates, and the term decides whether it occurs in them as a whole word. */
  async function* search<Name extends string, Owner>(
    { source, alias, isPaged = true, owner, columns }: SearchedTable<Name, Owner>,
    term: SearchTerm,
    signal: AbortSignal | undefined,
  ): AsyncGenerator<Holder<Name, Owner>, void> {
    const searched = Object.entries<ColumnType>(columns).filter(([, type]) => term.isDistinctive || type === "name");
    if (searched.length === 0) return;
    const isCandidate = joined(searched.flatMap(([name, type]) => mayHold(`${alias}.${name}`, type, term)), " or ");
    const id = raw(`${alias}.id`);
    const selected: Record<string, Column<unknown>> = {
      ...owner,
      ...isPaged && { rowId: text(id) },
      ...Object.fromEntries(searched.map(([name, type]) => [`stored_${name}`, valueOf(`${alias}.${name}`, type)])),
    };
    const page = isPaged ? sql`order by ${id} limit ${PAGE_ROWS}` : raw("");
    for await (let { above, below } of isPaged ? windowsOf(source, id) : [{}] as IdRange[]) {
      do {
        signal?.throwIfAborted();
        const rows = await reader.rows<Record<string, unknown>>({
          sql: (list) => sql`select ${list} from ${source({ above, below })} and (${isCandidate}) ${page}`,
          columns: selected,
        });
        for (const row of rows) {
          const held = searched.map(([name]) => [name, row[`stored_${name}`] as string | null] as const)
            .filter(([, value]) => term.isIn(value));
          if (held.length > 0) yield { ...row, values: Object.fromEntries(held) } as Holder<Name, Owner>;
        }
        above = isPaged && rows.length === PAGE_ROWS ? rows.at(-1)!.rowId as string : undefined;
      } while (above !== undefined);
    }
  }

  /** Splits a table into ranges of `WINDOW_ROWS` rows. The last has no upper bound. */
  async function* windowsOf(source: (range: IdRange) => Sql, id: Sql): AsyncGenerator<IdRange, void> {
    let above: string | undefined;
    while (true) {
      const [last, beyond] = await reader.rows({
        sql: (list) =>
          sql`select ${list} from ${source({ above })} order by ${id} limit 2 offset ${db.opaque(WINDOW_ROWS - 1)}`,
        columns: { rowId: text(id) },
      });
      yield { above, below: beyond?.rowId };
      if (beyond === undefined) return;
      above = last!.rowId;
    }
  }

  /** A table that is paged by its integer `id`. */
  function byRowId(rows: Sql, alias: string): Pick<SearchedTable<never, unknown>, "source" | "alias"> {
    return {
      alias,
      source: ({ above, below }) =>
        sql`${rows}
          and ${when(above, (id) => sql`${raw(alias)}.id > ${db.rowId(id)}`)}
          and ${when(below, (id) => sql`${raw(alias)}.id < ${db.rowId(id)}`)}`,
    };
  }

  const ofMessage = { consumer: text("message.consumer"), messageId: text("message.message_id") };
  const ofDelivery = { eventId: text("delivery.event_id") };

  return {
    /** Searches the events. */
    events: (term: SearchTerm, signal?: AbortSignal) =>
      search(
        {
          source: ({ above = ALL_EVENTS.above, below = ALL_EVENTS.below }) =>
            db.events({ ...ALL_EVENTS, above, below }),
          alias: "event",
          owner: { eventId: text("event.id") },
          columns: {
            key: "name",
            actor: "name",
            actor_label: "name",
            correlation_id: "name",
            dedupe_key: "name",
            causation_id: "text",
            suppressed_reason: "text",
            payload: "json",
            scope: "json",
            trace: "json",
          },
        },
        term,
        signal,
      ),

    /** Searches the deliveries in any status, and the reasons of requests to cancel them. */
    async *deliveries(
      term: SearchTerm,
      signal?: AbortSignal,
    ): AsyncGenerator<Holder<"target" | "reason", { eventId: string }>> {
      const [, ...ofSuccesses] = db.deliveryTables.map(({ byEvent }) => sql`${byEvent} where true`);
      const columns = { target: "name", order_key: "name", last_error: "text", failures: "json" } as const;
      // Successes come last, so that a delivery is not missed while it moves there.
      for (const source of [db.inKeyOrder("deliveries", "delivery"), ...ofSuccesses]) {
        yield* search({ ...byRowId(source, "delivery"), owner: ofDelivery, columns }, term, signal);
      }
      const requests = sql`${db.table("cancellations")} request
        join ${db.table("deliveries")} delivery on delivery.id = request.delivery_id
        where true`;
      const table = { source: () => requests, alias: "request", isPaged: false };
      yield* search({ ...table, owner: ofDelivery, columns: { reason: "text" } }, term, signal);
    },

    /** Searches the consumers' messages. A dead one may be found twice. */
    async *messages(
      term: SearchTerm,
      signal?: AbortSignal,
    ): AsyncGenerator<Holder<"key" | "message_id", { consumer: string; messageId: string }>> {
      const content = { key: "name", message_id: "text", body: "bytes", headers: "json" } as const;
      const inbox = db.inKeyOrder("inbox", "message");
      const ofInbox = { ...content, last_error: "text", failures: "json" } as const;
      yield* search({ ...byRowId(inbox, "message"), owner: ofMessage, columns: ofInbox }, term, signal);
      const dead = db.inKeyOrder("dead_messages", "message");
      yield* search(
        { ...byRowId(dead, "message"), owner: ofMessage, columns: { ...content, error: "text" } },
        term,
        signal,
      );
    },

    /** Searches the consumers' ranks. */
    ranks: (term: SearchTerm, signal?: AbortSignal) =>
      search(
        {
          source: () => sql`${db.table("ranks")} key_rank where true`,
          isPaged: false,
          alias: "key_rank",
          owner: { consumer: text("key_rank.consumer"), messageId: text("key_rank.message_id") },
          columns: { key: "name", message_id: "text" },
        },
        term,
        signal,
      ),
  };
}

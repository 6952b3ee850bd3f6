/**
 * Chooses how a search by status finds its newest matches.
 *
 * The indexes of the statuses start with the receiver, so the highest ids are known only after reading every entry.
 * That suits a rare status and a first page, but paging through a common status would take quadratic time. Its next
 * matches are usually among the rows that follow the cursor in the primary key, so a later page looks there first. It
 * widens that window for as long as the window is much smaller than the index.
 */
import { idCursor } from "../../storage/contract/keys.ts";
import { integer, text } from "../../storage/sql/columns.ts";
import { type DeliverySearch, isOfReceivers, pathOf } from "./delivery_search.ts";
import type { Dialect } from "../../storage/sql/dialect.ts";
import type { Reader } from "../../storage/sql/reader.ts";
import { joined, sql } from "../../storage/sql/template.ts";

/** An index with fewer entries than this for each row of a window is read instead. */
const ENTRIES_PER_ROW = 4;

/** Reads one page of a search, or several in turn. */
export class NewestMatches {
  readonly #reader: Reader;
  readonly #db: Dialect;
  readonly #match: DeliverySearch;
  /** The index has had at least this many entries, so later pages need not count them again. */
  #knownEntries = 0;

  constructor(reader: Reader, db: Dialect, match: DeliverySearch) {
    this.#reader = reader;
    this.#db = db;
    this.#match = match;
  }

  /**
   * Returns the result of one call of `read`, so the rows are from one snapshot.
   *
   * @param read reads up to `limit` matches below the id `below`; see `selectNewest` for its argument
   */
  async page<Row>(
    below: string | undefined,
    limit: number,
    read: (lowestId?: string) => Promise<Row[]>,
  ): Promise<Row[]> {
    if (below === undefined) return await read();
    for (let size = 2 * limit; await this.#hasEntries(ENTRIES_PER_ROW * size); size *= 4) {
      const lowestId = await this.#endOfWindow(below, size);
      const rows = await read(lowestId ?? "0");
      if (lowestId === undefined || rows.length === limit) return rows;
    }
    return await read();
  }

  /** Whether the search would read at least this many entries of the statuses' indexes. */
  async #hasEntries(count: number): Promise<boolean> {
    const path = pathOf(this.#match);
    if (path.by !== "phase" || path.phases.length === 0) return false;
    if (count <= this.#knownEntries) return true;
    const { receiverKeys } = this.#match;
    const entries = path.phases.map((phase) =>
      sql`select 1 as entry from ${this.#db.phaseEntries(phase, receiverKeys)} and ${
        isOfReceivers(this.#db, receiverKeys)
      }`
    );
    const [counted] = await this.#reader.rows({
      sql: (columns) => sql`select ${columns} from (${joined(entries, " union all ")} limit ${count}) entries`,
      columns: { entries: integer("count(*)") },
    });
    this.#knownEntries = counted!.entries;
    return count <= this.#knownEntries;
  }

  /** The id that follows the next `size` deliveries below the cursor. Undefined if there is none. */
  async #endOfWindow(below: string, size: number): Promise<string | undefined> {
    const db = this.#db;
    const [end] = await this.#reader.rows({
      sql: (columns) =>
        sql`
          select ${columns}
          from ${db.inKeyOrder("deliveries", "delivery")}
            and delivery.id < ${db.rowId(idCursor(below))}
          order by delivery.id desc
          limit 1 offset ${size}`,
      columns: { id: text("delivery.id") },
    });
    return end?.id;
  }
}

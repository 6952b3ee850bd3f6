import type { Instant } from "../../util/instant.ts";
import type {
  Inspection,
  MissingRight,
  Prunable,
  PruneRequest,
  RelayNeeds,
  RetryableRecord,
  StorageOperations,
} from "../operations.ts";
import type { NewDelivery } from "../records.ts";
import { idCursor } from "../shared/keys.ts";
import { expectedSchemaObjects } from "../shared/migrations.ts";
import { SqlOperations } from "../sql/operations.ts";
import type { Choice } from "../sql/prune.ts";
import { jsonOrNull } from "../sql/rows.ts";
import type { StorageTransaction } from "../storage.ts";
import type { Database } from "./connection/database.ts";
import { arrayOf, instant } from "./rows.ts";
import type { SqliteRunner } from "./runner.ts";
import { idsText } from "./values.ts";
import type { FailureRecord } from "../failures.ts";

/** Keeps the histories of a large fan-out within a server's response limit. */
const HISTORIES_PER_PAGE = 20;

/** Administrative queries and commands on SQLite. */
export class SqliteOperations extends SqlOperations implements StorageOperations {
  readonly #runner: SqliteRunner;
  readonly #database: Database<unknown>;

  constructor(runner: SqliteRunner, database: Database<unknown>) {
    super(runner);
    this.#runner = runner;
    this.#database = database;
  }

  async endedTransactions(joined: readonly StorageTransaction[]): Promise<StorageTransaction[]> {
    const ended = joined.filter((tx) => !tx.isOpen);
    // A server's client reports the end when it sends COMMIT. Taking the write lock waits for that to complete.
    if (ended.length > 0 && (await this.#database.locate()).kind === "remote") {
      await this.#database.write([{ sql: this.#database.sql.lock, args: [] }]);
    }
    return ended;
  }

  /** The path of a local file. */
  async databaseId(within?: StorageTransaction): Promise<string | undefined> {
    const location = await this.#database.locate();
    // The path on a server says nothing about which server it is.
    if (location.kind !== "file") return undefined;
    if (within === undefined) return location.path;
    const [rows] = await this.#runner.inside(within, (tx) => tx.run([{ sql: "pragma database_list", args: [] }]));
    return String(rows![0]!.file);
  }

  async requeue(deliveryIds: readonly string[], now?: Instant): Promise<number> {
    const args = [idsText(deliveryIds), now ?? null];
    const [rows] = await this.#database.write([{ sql: this.#database.sql.requeue, args }]);
    return rows!.length;
  }

  async retry(rows: readonly Pick<RetryableRecord, "id" | "availableAt">[], now?: Instant): Promise<number> {
    const args = [
      `[${rows.map(({ id, availableAt }) => `[${BigInt(idCursor(id))},${availableAt}]`).join()}]`,
      now ?? null,
    ];
    const [changed] = await this.#database.write([{ sql: this.#database.sql.retry, args }]);
    return changed!.length;
  }

  async cancel(
    deliveryIds: readonly string[],
    reason: string,
    now?: Instant,
    within?: StorageTransaction,
  ): Promise<string[]> {
    const statement = { sql: this.#database.sql.cancelOwed, args: [idsText(deliveryIds), now ?? null, reason] };
    if (within !== undefined) await this.renewOwnClaims(within, now);
    const [rows] = within === undefined
      ? await this.#database.write([statement])
      : await this.#runner.inside(within, (tx) => tx.run([statement]));
    return rows!.map(({ row }) => String(row));
  }

  /** Nothing to do: the last success is read from an index. */
  async rememberSuccesses(_now?: Instant): Promise<void> {}

  async failuresOfEvent(eventId: string, deliveryId?: string): Promise<Map<string, FailureRecord[]>> {
    if (deliveryId !== undefined) {
      const args = [idCursor(deliveryId)];
      const rows = await this.#database.read({ sql: this.#database.sql.failuresOfDelivery, args });
      return new Map(rows.map((row) => [deliveryId, arrayOf(row) as unknown as FailureRecord[]]));
    }
    const histories = new Map<string, FailureRecord[]>();
    for (let cursor = ["", ""];;) {
      const args = [eventId, ...cursor, BigInt(HISTORIES_PER_PAGE)];
      const rows = await this.#database.read({ sql: this.#database.sql.failuresOfEvent, args });
      for (const [id, failures, ...position] of rows.map(arrayOf)) {
        histories.set(String(id), failures as FailureRecord[]);
        cursor = position.map(String);
      }
      if (rows.length < HISTORIES_PER_PAGE) return histories;
    }
  }

  // The vacuum and notification fields apply only to Postgres.
  async inspect(now?: Instant): Promise<Inspection> {
    const { sql, migrations } = this.#database;
    const [clock] = await this.#database.read({ sql: sql.currentTime, args: [now ?? null] });
    const existing = new Set((await this.#database.read({ sql: sql.drawn, args: [] })).map(({ row }) => String(row)));
    const missing = expectedSchemaObjects(migrations).filter((part) => !existing.has(part));
    return {
      now: instant(clock!.row),
      missing,
      invalidIndexes: [],
      heldSnapshots: null,
      deadRows: null,
      notifyQueueUsage: null,
      ...missing.length === 0 ? await this.inspectReceivers() : { owing: [], announced: [] },
    };
  }

  // SQLite has no roles, but the file, directory, disk or connection may be read-only.
  async missingRights(_needs: RelayNeeds): Promise<MissingRight[]> {
    if (!await this.#database.isReadOnly()) return [];
    const remedy = "Let this process write to the file and its directory";
    return [{ what: "write: the database is read-only", remedy, hides: false }];
  }

  // SQLite has no notification channel to test.
  hears(_withinMs: number): Promise<boolean | null> {
    return Promise.resolve(null);
  }

  protected async addMissing(deliveries: readonly NewDelivery[], now?: Instant): Promise<number> {
    const [added] = await this.#database.write([this.#database.sql.appendMissing.bind({ deliveries, now })]);
    return added!.length;
  }

  protected async deleteChosen({ arm, stopping }: PruneRequest, { ids, part }: Choice): Promise<Prunable> {
    const { sql } = this.#database;
    const named = JSON.stringify(ids);
    const stops = jsonOrNull(stopping);
    const counted = { sql: sql.changes, args: [] };
    const [, , deleted, , gone] = await this.#database.write([
      { sql: sql.rememberPruned[arm], args: [named, stops] },
      part === null
        ? { sql: sql.pruneDeliveries[arm], args: [named, stops] }
        : { sql: sql.prunePart[arm], args: [ids[0]!, stops, BigInt(part)] },
      counted,
      ...part === null
        ? [{ sql: sql.prune, args: [named] }, counted]
        : [{ sql: sql.beginPrune[arm], args: [ids[0]!, stops] }],
    ]);
    return { events: part === null ? Number(gone![0]!.row) : 0, deliveries: Number(deleted![0]!.row) };
  }

  protected async renewOwnClaims(within: StorageTransaction, now?: Instant): Promise<void> {
    await this.#runner.inside(within, (tx) => this.#database.renewOwnClaims(tx, now ?? null));
  }

  // A server caps its replies at 10 MB by default, and an error has up to 2000 characters.
  protected override async maxErrors(): Promise<number> {
    return (await this.#database.ready()).location.kind === "remote" ? 1000 : await super.maxErrors();
  }
}

import type { Instant } from "../../util/instant.ts";
import type { FailureRecord } from "../failures.ts";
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
import { ownClaims } from "../shared/claimed.ts";
import { isDeliveryId } from "../shared/keys.ts";
import { SqlOperations } from "../sql/operations.ts";
import type { Choice } from "../sql/prune.ts";
import type { Runner } from "../sql/runner.ts";
import type { StorageTransaction } from "../transaction.ts";
import type { Connections } from "./connection/connections.ts";
import { missingObjects } from "./inspect.ts";
import { mysqlMigrations } from "./migrations/migrator.ts";
import { missingRights } from "./privileges.ts";
import { deleteChosen } from "./statements/prune.ts";
import { isFree, lockRows, updateRows } from "./statements/fragments.ts";
import { batchesOf, deliveriesOfEvents, listedDeliveries } from "./statements/lists.ts";
import { isWaiting } from "./statements/operations.ts";
import { addMissing, requeue } from "./reopen.ts";
import type { MysqlSession } from "./session.ts";
import { renew } from "./settle.ts";
import { clock, columns, integers, raw, sql } from "./sql.ts";
import type { MysqlTables } from "./identifiers.ts";
import { MysqlTransaction } from "./transaction.ts";
import { OWN_DATABASE } from "./own_database.ts";

/** Administrative queries and commands on MySQL. */
export class MysqlOperations extends SqlOperations implements StorageOperations {
  readonly #connections: Connections;
  readonly #tables: MysqlTables;

  constructor(runner: Runner, connections: Connections) {
    super(runner);
    this.#connections = connections;
    this.#tables = connections.tables;
  }

  async databaseId(within?: StorageTransaction): Promise<string | undefined> {
    const session = this.#connections.sessionOf("identify the database", within, "brief");
    const id = columns("@@server_uuid", OWN_DATABASE);
    const [row] = await session.query(sql`select ${id} from dual where not (@@read_only or @@innodb_read_only)`);
    return row?.join(" ");
  }

  async requeue(deliveryIds: readonly string[], now?: Instant): Promise<number> {
    return await requeue(this.#session("requeue deliveries"), this.#tables, deliveryIds, now);
  }

  async retry(rows: readonly Pick<RetryableRecord, "id" | "availableAt">[], now?: Instant): Promise<number> {
    const { deliveries } = this.#tables;
    const seenAt = new Map(rows.filter(({ id }) => isDeliveryId(id)).map((row) => [BigInt(row.id), row.availableAt]));
    const at = clock(now);
    return await this.#session("retry deliveries").atomically(async (tx) => {
      let changed = 0;
      for (const batch of batchesOf([...seenAt.keys()].map(String))) {
        const locked = await lockRows(tx, deliveries, batch, columns("d.id", "d.available_at"), isWaiting(at));
        const ids = locked.filter(([id, due]) => seenAt.get(BigInt(id!)) === BigInt(due!)).map(([id]) => id!);
        await updateRows(tx, deliveries, ids, sql`d.available_at = ${at}, d.due_at = least(d.due_at, ${at})`);
        changed += ids.length;
      }
      return changed;
    });
  }

  // Clears `claimed_by`, so that a late settlement is lost. Keeps `claimed_at`, which a later claim must exceed.
  async cancel(
    deliveryIds: readonly string[],
    reason: string,
    now?: Instant,
    within?: StorageTransaction,
  ): Promise<string[]> {
    const what = "cancel deliveries";
    const { deliveries } = this.#tables;
    const caller = within && MysqlTransaction.of(within);
    const isIdle = sql`d.completed_at is null and ${isFree(clock(now))}`;
    if (within !== undefined) await this.renewOwnClaims(within, now);
    const cancelled = await this.#connections.sessionOf(what, within, "work").atomically(async (tx) => {
      // At REPEATABLE READ, the caller would keep a lock on each row that does not match, or on the gap in its place.
      const found = await tx.query(
        sql`select ${columns("d.id")} from ${listedDeliveries(this.#tables, deliveryIds)} where ${isIdle}`,
      );
      const done: string[] = [];
      for (const batch of batchesOf(found.map(([id]) => id!))) {
        const ids = (await lockRows(tx, deliveries, batch, columns("d.id"), isIdle)).map(([id]) => id!);
        if (ids.length === 0) continue;
        await tx.execute(sql`update ${deliveries} d force index (primary)
          set d.status = 'cancelled', d.completed_at = ${clock(now)}, d.last_error = ${reason}, d.claimed_by = null,
            d.leased_until = null
          where d.id in (${integers(ids)}) and ${caller?.isCurrent ?? raw("true")}`);
        done.push(...ids);
      }
      return done;
    });
    await caller?.requireCurrent(what);
    return cancelled;
  }

  /** Nothing to do: the last success is read from an index. */
  async rememberSuccesses(_now?: Instant): Promise<void> {}

  async failuresOfEvent(eventId: string, deliveryId?: string): Promise<Map<string, FailureRecord[]>> {
    const source = deliveryId === undefined
      ? deliveriesOfEvents(this.#tables, [eventId])
      : listedDeliveries(this.#tables, [deliveryId]);
    const rows = await this.#session("read failed attempts").query(sql`select ${columns("d.id", "d.failures")}
      from ${source} where d.event_id = ${eventId} and d.failures is not null`);
    return new Map(rows.map(([id, failures]) => [id!, JSON.parse(failures!)]));
  }

  /** The fields about vacuum and notifications apply only to Postgres. */
  async inspect(now?: Instant): Promise<Inspection> {
    const session = this.#session("inspect the database");
    const [row] = await session.query(sql`select ${columns(clock(now), "@@log_bin")}`);
    const missing = await missingObjects(session, this.#tables, mysqlMigrations(this.#tables.prefix));
    return {
      now: BigInt(row![0]!),
      missing,
      invalidIndexes: [],
      logsXa: row![1] === "1",
      heldSnapshots: null,
      deadRows: null,
      notifyQueueUsage: null,
      ...missing.length === 0 ? await this.inspectReceivers() : { owing: [], announced: [] },
    };
  }

  async missingRights(needs: RelayNeeds): Promise<MissingRight[]> {
    return await missingRights(this.#connections.session("check privileges", "brief"), this.#tables.prefix, needs);
  }

  /** MySQL has no notification channel to test. */
  hears(_withinMs: number): Promise<boolean | null> {
    return Promise.resolve(null);
  }

  protected async addMissing(deliveries: readonly NewDelivery[], now?: Instant): Promise<number> {
    return await addMissing(this.#session("add deliveries"), this.#tables, deliveries, now);
  }

  protected async deleteChosen(request: PruneRequest, choice: Choice): Promise<Prunable> {
    return await deleteChosen(this.#session("prune events"), this.#tables, request, choice);
  }

  protected async renewOwnClaims(within: StorageTransaction, now?: Instant): Promise<void> {
    const { session, acknowledges } = MysqlTransaction.of(within);
    await renew(session, this.#tables, ownClaims(acknowledges), now);
  }

  #session(what: string): MysqlSession {
    return this.#connections.session(what, "work");
  }
}

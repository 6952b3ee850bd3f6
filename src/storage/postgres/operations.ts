import type { Instant } from "../../util/instant.ts";
import type {
  DatabaseFault,
  Inspection,
  MissingRight,
  Prunable,
  PruneRequest,
  RelayNeeds,
  RetryableRecord,
  StorageOperations,
  Workload,
} from "../operations.ts";
import type { NewDelivery } from "../records.ts";
import { validIds } from "../shared/keys.ts";
import { SqlOperations } from "../sql/operations.ts";
import type { Choice } from "../sql/prune.ts";
import { jsonOrNull } from "../sql/rows.ts";
import type { StorageTransaction } from "../storage.ts";
import type { Connections } from "./connection/connections.ts";
import type { Run, Session } from "./drivers/client.ts";
import { channelOf } from "./identifiers.ts";
import { inspect, receivesNotifications } from "./inspect.ts";
import { migrationsOf } from "./migrations/migrations.ts";
import { missingRights } from "./privileges.ts";
import { addMissing } from "./reopen.ts";
import { rowSecurity } from "./row_security.ts";
import type { PostgresRunner } from "./runner.ts";
import { laggingSequences } from "./sequences.ts";
import { stamp, stampOrNull } from "./rows.ts";
import type { Statements } from "./statements/statements.ts";
import { asPostgres, type PostgresTransaction } from "./transaction.ts";
import { runWrite, withSettings } from "./run_transaction.ts";
import { ownClaims } from "../shared/claimed.ts";
import { query, runOn } from "./statements/statement.ts";
import type { FailureRecord } from "../failures.ts";

/** Administrative queries and commands on Postgres. */
export class PostgresOperations extends SqlOperations implements StorageOperations {
  readonly #connections: Connections<unknown>;
  readonly #statements: Statements;
  readonly #schema: string;

  constructor(runner: PostgresRunner, schema: string) {
    super(runner);
    const { connections, statements } = runner;
    this.#connections = connections;
    this.#statements = statements;
    this.#schema = schema;
    this.erasure.mayHideEvents = async () =>
      (await connections.onWorkPool("erase or clean up rows", statements.mayHideEvents, []))[0]?.[0] === "true";
  }

  async endedTransactions(joined: readonly StorageTransaction[]): Promise<StorageTransaction[]> {
    const transactionIds = joined.flatMap(({ id }) => id ?? []);
    const run: Run = (...args) => this.#connections.onRelayPool("find ended transactions", ...args);
    const ended = new Set(
      (await query(run, this.#statements.endedTransactions, { transactionIds })).map(({ id }) => id),
    );
    return joined.filter(({ id }) => id === undefined || ended.has(id));
  }

  async databaseId(within?: StorageTransaction): Promise<string | undefined> {
    const run: Run = within === undefined
      ? (...args) => this.#connections.onRelayPool("identify the database", ...args)
      : runOn(asPostgres(within).joined, this.#connections.prepare);
    const [database] = await query(run, this.#statements.databaseId, {});
    return database?.id;
  }

  async requeue(deliveryIds: readonly string[], now?: Instant): Promise<number> {
    const { lockDead, requeue } = this.#statements;
    const ids = JSON.stringify(validIds(deliveryIds));
    return await runWrite(this.#connections, "requeue deliveries", async (on) => {
      const locked = (await on.run(lockDead, [ids], false)).map(([id]) => String(id));
      if (locked.length === 0) return 0;
      return (await on.run(requeue, [ids, stampOrNull(now), JSON.stringify(locked)], false)).length;
    });
  }

  async retry(rows: readonly Pick<RetryableRecord, "id" | "availableAt">[], now?: Instant): Promise<number> {
    const json = JSON.stringify(rows.map(({ id, availableAt }) => ({ i: id, at: stamp(availableAt) })));
    const [what, parameters] = ["retry deliveries", [json, stampOrNull(now)]];
    return (await runWrite(this.#connections, what, (on) => on.run(this.#statements.retry, parameters, false))).length;
  }

  async cancel(
    deliveryIds: readonly string[],
    reason: string,
    now?: Instant,
    within?: StorageTransaction,
  ): Promise<string[]> {
    const parameters = [JSON.stringify(validIds(deliveryIds)), stampOrNull(now), reason];
    const cancel = (on: Session, mark: string | null) =>
      on.run(this.#statements.cancelOwed, [...parameters, mark], false);
    if (within !== undefined) await this.renewOwnClaims(within, now);
    const rows = within === undefined
      ? await runWrite(this.#connections, "cancel deliveries", (on) => cancel(on, null))
      : await cancel(asPostgres(within).joined, asPostgres(within).mark(this.#connections.prepare));
    if (rows.some(([id]) => id === null)) {
      throw new TypeError("Cannot cancel deliveries: the transaction has ended; await the call before it commits");
    }
    return rows.map(([id]) => String(id));
  }

  /** Checkpoints the latest successes, unless that was done recently. */
  async rememberSuccesses(now?: Instant): Promise<void> {
    const { byRanges, rememberSuccesses } = this.#statements;
    const what = "record the last successes";
    await withSettings(this.#connections, byRanges, what, (run) => run(rememberSuccesses, [stampOrNull(now)]));
  }

  async failuresOfEvent(eventId: string, deliveryId?: string): Promise<Map<string, FailureRecord[]>> {
    const { failuresOfEvent, failuresOfDelivery } = this.#statements;
    const rows = deliveryId === undefined
      ? await this.#connections.onWorkPool("read failed attempts", failuresOfEvent, [eventId])
      : await this.#connections.onWorkPool("read failed attempts", failuresOfDelivery, [eventId, deliveryId]);
    return new Map(rows.map(([id, failures]) => [String(id), JSON.parse(String(failures))]));
  }

  async inspect(now?: Instant): Promise<Inspection> {
    const facts = await inspect(this.#connections, this.#statements, this.#schema, migrationsOf(this.#schema), now);
    const isReadable = !facts.missing.some((part) => /^(table|column) (deliveries|events|receivers)\b/.test(part));
    return { ...facts, ...isReadable ? await this.inspectReceivers() : { owing: [], announced: [] } };
  }

  async missingRights(needs: RelayNeeds): Promise<MissingRight[]> {
    return await missingRights(this.#connections, this.#statements, this.#schema, needs);
  }

  async laggingSequences(workload: Workload): Promise<DatabaseFault[]> {
    return await laggingSequences(this.#connections, this.#statements, this.#schema, workload);
  }

  async rowSecurity(workload: Workload): Promise<DatabaseFault[]> {
    return await rowSecurity(this.#connections, this.#statements, this.#schema, workload);
  }

  async hears(withinMs: number): Promise<boolean | null> {
    return await receivesNotifications(this.#connections, this.#statements, channelOf(this.#schema), withinMs);
  }

  protected async addMissing(deliveries: readonly NewDelivery[], now?: Instant): Promise<number> {
    return await runWrite(
      this.#connections,
      "add deliveries",
      (on) => addMissing(on, this.#statements, deliveries, now),
    );
  }

  protected async deleteChosen({ arm, maxRows, stopping }: PruneRequest, { ids, part }: Choice): Promise<Prunable> {
    const statements = this.#statements;
    return await withSettings(this.#connections, statements.byIndexes, "prune events", async (run) => {
      const locked = (await run(statements.lockPrunable, [JSON.stringify(ids)])).map(([id]) => String(id));
      if (locked.length === 0) return { events: 0, deliveries: 0 };
      const [row] = part === null
        ? await run(statements.prune[arm], [JSON.stringify(locked), maxRows, jsonOrNull(stopping)])
        : await run(statements.prunePart[arm], [locked[0]!, part, jsonOrNull(stopping)]);
      return { events: Number(row![0]), deliveries: Number(row![1]) };
    });
  }

  protected async renewOwnClaims(within: StorageTransaction, now?: Instant): Promise<void> {
    await renewOwnClaims(asPostgres(within), this.#statements, now);
  }
}

/** Renews the claims that a transaction acknowledges. Row locks do not hide them from its own statements. */
export async function renewOwnClaims(
  tx: PostgresTransaction<unknown>,
  { renew }: Statements,
  now: Instant | undefined,
): Promise<void> {
  const own = ownClaims(tx.acknowledges);
  if (own.length > 0) await query(runOn(tx.joined, false), renew, { renewals: own, now });
}

import { Buffer } from "node:buffer";
import type { Instant } from "../../util/instant.ts";
import type {
  Burial,
  ClaimedMessage,
  ConsumerHealthRecord,
  DeadMessageRecord,
  GapRecord,
  InboxClaim,
  InboxLease,
  InboxMessage,
  InboxSettlement,
  KeptMessage,
  MessageFilter,
  Parking,
  SeenConsumer,
  StorageInbox,
} from "../inbox.ts";
import { columnsOfMessage, failureJson } from "../shared/settle.ts";
import type { Fence } from "../settlement.ts";
import type { StorageTransaction } from "../storage.ts";
import type { Parameter, Row, Run, Statement } from "./drivers/client.ts";
import { isReadOnly, isSessionEnd } from "./drivers/errors.ts";
import type { Connections } from "./connection/connections.ts";
import { storable } from "./connection/encoding.ts";
import {
  claimedOf,
  deadOf,
  filterParameters,
  gapOf,
  listOf,
  messageParameters,
  storedMessageParameters,
  waitOf,
} from "./inbox_rows.ts";
import { instant, stamp, stampOrNull } from "./rows.ts";
import { fenceParameters } from "./settle.ts";
import type { Statements } from "./statements/statements.ts";
import { RESTORE_ROLE, switchRole } from "./statements/shared.ts";
import { asPostgres } from "./transaction.ts";

/** The consumers' inbox on Postgres. */
export class PostgresInbox implements StorageInbox {
  readonly #connections: Connections<unknown>;
  readonly #statements: Statements;
  /** The initial role of each message transaction; its handler may switch to a less privileged one. */
  readonly #roles = new WeakMap<StorageTransaction, string>();

  constructor(connections: Connections<unknown>, statements: Statements) {
    this.#connections = connections;
    this.#statements = statements;
  }

  async begin(tx: StorageTransaction, message: InboxMessage, timeoutMs: number, now?: Instant): Promise<boolean> {
    const parameters = [...messageParameters(message), String(Math.ceil(timeoutMs)), stampOrNull(now)];
    return (await this.#beforeHandler(tx, this.#statements.beginMessage, parameters)).length > 0;
  }

  async hold(
    tx: StorageTransaction,
    message: KeptMessage,
    { worker, leaseMs, maxAttempts }: InboxLease & { readonly maxAttempts: number },
    now?: Instant,
  ): Promise<Fence | null> {
    const parameters = [...storedMessageParameters(message), worker, String(leaseMs), maxAttempts, stampOrNull(now)];
    const [row] = await this.#beforeHandler(tx, this.#statements.holdMessage, parameters);
    return row === undefined ? null : { id: String(row[0]), claimedBy: worker, claimedAt: instant(row[1]) };
  }

  async rank(tx: StorageTransaction, message: InboxMessage, rank: bigint, now?: Instant): Promise<boolean> {
    const { consumer, key, messageId } = message;
    const parameters = [consumer, key, String(rank), messageId, stampOrNull(now)];
    return (await this.#beforeHandler(tx, this.#statements.rankMessage, parameters)).length > 0;
  }

  async outrank(tx: StorageTransaction, { consumer, messageId }: InboxMessage, now?: Instant): Promise<void> {
    await this.#in(tx, this.#statements.outrankMessage, [consumer, messageId, stampOrNull(now)]);
  }

  /** Nothing to check: Postgres does not commit an aborted transaction. */
  confirm(_tx: StorageTransaction): Promise<void> {
    return Promise.resolve();
  }

  hasSessionEnded(tx: StorageTransaction): boolean {
    return asPostgres(tx).errors.some(isSessionEnd);
  }

  async park(message: KeptMessage, parking: Parking, now?: Instant): Promise<boolean> {
    const stored = await this.#storable(parking);
    const { attempts, maxAttempts, wait, error } = stored;
    const parameters = [
      ...storedMessageParameters(message),
      attempts,
      maxAttempts,
      ...waitOf(wait),
      error,
      stampOrNull(now),
      failureJson(stored),
    ];
    return (await this.#cold("park a message", this.#statements.parkMessage, parameters)).length > 0;
  }

  async bury(message: KeptMessage, burial: Burial, now?: Instant): Promise<boolean> {
    const stored = await this.#storable(burial);
    const { attempts, maxAttempts, reason, error } = stored;
    const parameters = [
      ...storedMessageParameters(message),
      attempts,
      maxAttempts,
      reason,
      error,
      stampOrNull(now),
      failureJson(stored),
    ];
    return (await this.#cold("dead-letter a message", this.#statements.buryMessage, parameters)).length > 0;
  }

  async claim(
    { consumer, worker, limit, leaseMs, outside, exceptTopics = [] }: InboxClaim,
    now?: Instant,
  ): Promise<ClaimedMessage[]> {
    const except = JSON.stringify(exceptTopics);
    const parameters = [consumer, worker, limit, String(leaseMs), String(outside), stampOrNull(now), except];
    const rows = await this.#hot("claim messages", this.#statements.claimMessages, parameters);
    return rows.map((row) => claimedOf(row, worker));
  }

  async open(tx: StorageTransaction, fence: Fence, timeoutMs: number): Promise<boolean> {
    const parameters = [...fenceParameters(fence), String(Math.ceil(timeoutMs))];
    const [row] = await this.#beforeHandler(tx, this.#statements.openMessage, parameters);
    if (row !== undefined) this.#roles.set(tx, String(row[0]));
    return row !== undefined;
  }

  async settle(
    fence: Fence,
    settlement: InboxSettlement,
    now?: Instant,
    within?: StorageTransaction,
  ): Promise<boolean> {
    const stored = await this.#storable(settlement, within);
    const { status, attempts, wait, error, reason } = columnsOfMessage(stored);
    const waits = wait === null ? [null, null] : waitOf(wait);
    const parameters = [
      ...fenceParameters(fence),
      status,
      attempts,
      ...waits,
      error,
      reason,
      stampOrNull(now),
      failureJson(stored),
    ];
    const { settleMessage } = this.#statements;
    const role = within && this.#roles.get(within);
    // Both role switches are pipelined; if either fails, so does the commit.
    const alone = (statement: Statement) => void asPostgres(within!).joined.run(statement, [], false).catch(() => {});
    if (role !== undefined) alone(switchRole(role));
    const rows = within === undefined
      ? await this.#cold("settle a message", settleMessage, parameters)
      : await this.#in(within, settleMessage, parameters);
    if (role !== undefined) alone(RESTORE_ROLE);
    return rows.length > 0;
  }

  async renew(fences: readonly Fence[], leaseMs: number, now?: Instant): Promise<Set<string>> {
    if (fences.length === 0) return new Set();
    const list = fences.map(({ id, claimedBy, claimedAt }) => ({ i: id, w: claimedBy, c: stamp(claimedAt) }));
    const parameters = [JSON.stringify(list), String(leaseMs), stampOrNull(now)];
    const rows = await this.#hot("renew claims of messages", this.#statements.renewMessages, parameters);
    return new Set(rows.map(([id]) => String(id)));
  }

  async nextDue(consumer: string, now?: Instant): Promise<number | null> {
    const { nextMessage } = this.#statements;
    const [row] = await this.#hot("find the next message", nextMessage, [consumer, stampOrNull(now)]);
    return row?.[0] == null ? null : Math.max(0, Number(row[0]));
  }

  async dead(filter: MessageFilter): Promise<DeadMessageRecord[]> {
    const parameters = [...filterParameters(filter), listOf(filter.reasons)];
    return (await this.#cold("find dead messages", this.#statements.deadMessages, parameters)).map(deadOf);
  }

  async deadContent(id: string): Promise<Pick<KeptMessage, "body" | "headers"> | null> {
    const [[body, headers] = []] = await this.#cold("read a dead message", this.#statements.deadContent, [id]);
    if (body === undefined) return null;
    return { body: Buffer.from(String(body), "hex"), headers: JSON.parse(String(headers ?? "{}")) };
  }

  async replay(ids: readonly string[], now?: Instant): Promise<number> {
    return await this.#count("replay messages", this.#statements.replayMessages, ids, now);
  }

  async discard(ids: readonly string[], now?: Instant): Promise<number> {
    return await this.#count("discard messages", this.#statements.discardMessages, ids, now);
  }

  async gaps(filter: MessageFilter, now?: Instant): Promise<GapRecord[]> {
    const parameters = [...filterParameters(filter), stampOrNull(now)];
    return (await this.#cold("find gaps", this.#statements.gapsOfMessages, parameters)).map(gapOf);
  }

  async reconcile(ids: readonly string[], now?: Instant): Promise<number> {
    return await this.#count("reconcile messages", this.#statements.reconcileMessages, ids, now);
  }

  async endStalled(afterMs: number): Promise<number> {
    return (await this.#hot("find stalled sessions", this.#statements.endStalledMessages, [String(afterMs)]))
      .length;
  }

  async prune(consumer: string, windowMs: number, limit: number, now?: Instant): Promise<number> {
    const parameters = [consumer, String(windowMs), limit, stampOrNull(now)];
    return (await this.#cold("prune messages", this.#statements.pruneMessages, parameters)).length;
  }

  async announce(
    consumer: string,
    reads: readonly { readonly topic: string; readonly version: number }[],
    now?: Instant,
  ): Promise<void> {
    const list = JSON.stringify(reads.map(({ topic, version }) => ({ t: topic, v: version })));
    await this.#cold("announce a consumer", this.#statements.announceConsumer, [consumer, list, stampOrNull(now)]);
  }

  async seen(): Promise<SeenConsumer[]> {
    const rows = await this.#cold("find consumers", this.#statements.seenConsumers, []);
    return rows.map(([consumer, topic, version, at]) => ({
      consumer: String(consumer),
      topic: String(topic),
      version: Number(version),
      lastSeen: instant(at),
    }));
  }

  async health(now?: Instant): Promise<ConsumerHealthRecord[]> {
    const rows = await this.#cold("read the consumers' health", this.#statements.consumerHealth, [stampOrNull(now)]);
    return rows.map(([consumer, parked, dead, gaps]) => ({
      consumer: String(consumer),
      parked: Number(parked),
      dead: Number(dead),
      gaps: Number(gaps),
    }));
  }

  async #storable<Outcome extends object>(outcome: Outcome, within?: StorageTransaction): Promise<Outcome> {
    const run: Run = (statement, parameters) =>
      within === undefined
        ? this.#cold("read the database encoding", statement, parameters)
        : this.#in(within, statement, parameters);
    const [described] = await storable(run, this.#statements, [outcome]);
    return described!;
  }

  async #in(tx: StorageTransaction, statement: Statement, parameters: readonly Parameter[]): Promise<readonly Row[]> {
    return await asPostgres(tx).joined.run(statement, parameters, this.#connections.prepare);
  }

  /** No handler has run that could have made the transaction read-only, so a rejected write is an outage. */
  async #beforeHandler(
    tx: StorageTransaction,
    statement: Statement,
    parameters: readonly Parameter[],
  ): Promise<readonly Row[]> {
    try {
      return await this.#in(tx, statement, parameters);
    } catch (error) {
      throw isReadOnly(error) ? this.#connections.translateError("process a message", error) : error;
    }
  }

  async #hot(what: string, statement: Statement, parameters: readonly Parameter[]): Promise<readonly Row[]> {
    return await this.#connections.hot(what, statement, parameters);
  }

  async #cold(what: string, statement: Statement, parameters: readonly Parameter[]): Promise<readonly Row[]> {
    return await this.#connections.cold(what, statement, parameters);
  }

  async #count(what: string, statement: Statement, ids: readonly string[], now: Instant | undefined): Promise<number> {
    if (ids.length === 0) return 0;
    return (await this.#cold(what, statement, [JSON.stringify(ids), stampOrNull(now)])).length;
  }
}

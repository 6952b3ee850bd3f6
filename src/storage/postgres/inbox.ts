import type { Instant } from "../../util/instant.ts";
import type {
  ClaimedMessage,
  DeadMessageDetails,
  InboxClaim,
  InboxSettlement,
  KeptMessage,
  NewMessage,
  Parking,
  StorageInbox,
} from "../contract/inbox.ts";
import type { Fence } from "../contract/settlement.ts";
import { SqlInbox, withCopyId } from "../sql/inbox.ts";
import { claimedMessageOf } from "../sql/message_columns.ts";
import type { StorageTransaction } from "../contract/transaction.ts";
import type { Run, Statement } from "./drivers/client.ts";
import { isSessionEnd } from "./drivers/errors.ts";
import type { Connections } from "./connection/connections.ts";
import { storable } from "./connection/encoding.ts";
import type { PostgresRunner } from "./runner.ts";
import { RESTORE_ROLE, switchRole, type Timeouts } from "./statements/fragments/session.ts";
import { query } from "./statements/statement.ts";
import type { Statements } from "./statements/statements.ts";
import { asPostgres } from "./transaction.ts";
import { completeTakeovers } from "./takeover.ts";
import { StalledSessions } from "./stalled_sessions.ts";

/** The consumers' inbox on Postgres. */
export class PostgresInbox extends SqlInbox implements StorageInbox {
  readonly #runner: PostgresRunner;
  readonly #connections: Connections<unknown>;
  readonly #statements: Statements;
  readonly #stalledSessions: StalledSessions<number>;
  /** The initial role of each message transaction; its handler may switch to a less privileged one. */
  readonly #roles = new WeakMap<StorageTransaction, string>();

  constructor(runner: PostgresRunner) {
    super(runner);
    this.#runner = runner;
    this.#connections = runner.connections;
    this.#statements = runner.statements;
    this.#stalledSessions = new StalledSessions(runner.statements.endStalledMessages);
  }

  async begin(tx: StorageTransaction, message: NewMessage, timeoutMs: number, now?: Instant): Promise<boolean> {
    const run = this.#runner.beforeHandler(tx);
    const [begun] = await query(run, this.#statements.beginMessage, { ...withCopyId(message), timeoutMs, now });
    recordSession(tx, begun!);
    return begun!.isNew;
  }

  /** Nothing to check: Postgres does not commit an aborted transaction. */
  confirm(_tx: StorageTransaction): Promise<void> {
    return Promise.resolve();
  }

  outageOf(tx: StorageTransaction): Error | undefined {
    const failure = asPostgres(tx).tracker?.databaseFailure;
    return failure ? this.#connections.translateError("process a message", failure) as Error : undefined;
  }

  override hasSessionEnded(tx: StorageTransaction): boolean {
    return asPostgres(tx).tracker?.errors.some(isSessionEnd) ?? false;
  }

  override async park(
    message: KeptMessage,
    parking: Parking,
    now?: Instant,
    within?: StorageTransaction,
  ): Promise<boolean> {
    return await super.park(message, await this.#storable(parking, within), now, within);
  }

  override async deadLetter(message: KeptMessage, details: DeadMessageDetails, now?: Instant): Promise<boolean> {
    return await super.deadLetter(message, await this.#storable(details), now);
  }

  async claim({ exceptTopics = [], ...claim }: InboxClaim, now?: Instant): Promise<ClaimedMessage[]> {
    const run = this.#onRelayPool("claim messages");
    const rows = await query(run, this.#statements.claimMessages, { ...claim, exceptTopics, now });
    const claimed = rows.map((row) => ({ ...claimedMessageOf(row, claim.worker), claimedNow: row.claimedNow }));
    const held = await completeTakeovers(run, this.#statements.takeOverMessages, claimed, claim);
    return held.map(({ claimedNow: _, ...message }) => message);
  }

  async open(tx: StorageTransaction, fence: Fence, timeoutMs: number): Promise<boolean> {
    const { inboxPlans } = this.#runner;
    const run = this.#runner.beforeHandler(tx);
    const [opened] = await query(run, inboxPlans.statements.openMessage, { ...fence, timeoutMs });
    if (!opened?.isHeld) return false;
    inboxPlans.observe(opened);
    recordSession(tx, opened);
    this.#roles.set(tx, opened.initialRole);
    return true;
  }

  /** In a handler's transaction, this writes under the initial role and then restores the handler's. */
  override async settle(
    fence: Fence,
    settlement: InboxSettlement,
    now?: Instant,
    within?: StorageTransaction,
  ): Promise<boolean> {
    const stored = await this.#storable(settlement, within);
    const role = within && this.#roles.get(within);
    if (within === undefined || role === undefined) return await super.settle(fence, stored, now, within);
    // `open` has locked the row at the top level.
    asPostgres(within).releaseSavepoints();
    pipeline(within, switchRole(role));
    const isSettled = await super.settle(fence, stored, now, within);
    pipeline(within, RESTORE_ROLE);
    return isSettled;
  }

  async renew(fences: readonly Fence[], leaseMs: number, now?: Instant): Promise<Set<string>> {
    if (fences.length === 0) return new Set();
    const run = this.#onRelayPool("renew claims of messages");
    const held = await query(run, this.#statements.renewMessages, { fences, leaseMs, now });
    return new Set(held.map(({ id }) => id));
  }

  async endStalled(afterMs: number): Promise<number> {
    return await this.#stalledSessions.end(this.#onRelayPool("find stalled sessions"), afterMs);
  }

  #onRelayPool(what: string): Run {
    return (statement, parameters) => this.#connections.onRelayPool(what, statement, parameters);
  }

  /** Adapts an outcome's error text to the database's encoding, which may lack some of its characters. */
  async #storable<Outcome extends object>(outcome: Outcome, within?: StorageTransaction): Promise<Outcome> {
    const run: Run = (statement, parameters) =>
      within === undefined
        ? this.#connections.onWorkPool("read the database encoding", statement, parameters)
        : this.#runner.inMessage(within)(statement, parameters);
    const [described] = await storable(run, this.#statements, [outcome]);
    return described!;
  }
}

/** Sends a statement without waiting for its reply. If it fails, so does the transaction's commit. */
function pipeline(tx: StorageTransaction, statement: Statement): void {
  asPostgres(tx).joined.run(statement, [], false).catch(() => {});
}

/** Tells the transaction's tracker which server process runs it, and after how long the server would end it. */
function recordSession(tx: StorageTransaction, session: Timeouts & { readonly pid: string }): void {
  const { tracker } = asPostgres(tx);
  tracker?.timeouts.set(session.idleTimeout, session.transactionTimeout);
  if (tracker?.session) tracker.session.pid = session.pid;
}

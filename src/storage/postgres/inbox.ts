import type { Instant } from "../../util/instant.ts";
import type {
  Burial,
  ClaimedMessage,
  InboxClaim,
  InboxMessage,
  InboxSettlement,
  KeptMessage,
  Parking,
  StorageInbox,
} from "../inbox.ts";
import type { Fence } from "../settlement.ts";
import { claimedMessageOf, SqlInbox } from "../sql/inbox.ts";
import type { StorageTransaction } from "../storage.ts";
import type { Row, Run, Statement } from "./drivers/client.ts";
import { isSessionEnd } from "./drivers/errors.ts";
import type { Connections } from "./connection/connections.ts";
import { storable } from "./connection/encoding.ts";
import { instant, stamp, stampOrNull } from "./rows.ts";
import type { PostgresRunner } from "./runner.ts";
import { fenceParameters, ifHeld } from "./positional.ts";
import type { Statements } from "./statements/statements.ts";
import { RESTORE_ROLE, switchRole } from "./statements/fragments.ts";
import { asPostgres } from "./transaction.ts";

/** The consumers' inbox on Postgres. */
export class PostgresInbox extends SqlInbox implements StorageInbox {
  readonly #runner: PostgresRunner;
  readonly #connections: Connections<unknown>;
  readonly #statements: Statements;
  /** The initial role of each message transaction; its handler may switch to a less privileged one. */
  readonly #roles = new WeakMap<StorageTransaction, string>();

  constructor(runner: PostgresRunner) {
    super(runner);
    this.#runner = runner;
    this.#connections = runner.connections;
    this.#statements = runner.statements;
  }

  async begin(tx: StorageTransaction, message: InboxMessage, timeoutMs: number, now?: Instant): Promise<boolean> {
    const { consumer, messageId, topic, version, key } = message;
    const parameters = [consumer, messageId, topic, version, key, String(Math.ceil(timeoutMs)), stampOrNull(now)];
    const [row] = await this.#runner.beforeHandler(tx)(this.#statements.beginMessage, parameters);
    const [isNew, ...session] = row!;
    recordSession(tx, session);
    return isNew === "true";
  }

  /** Nothing to check: Postgres does not commit an aborted transaction. */
  confirm(_tx: StorageTransaction): Promise<void> {
    return Promise.resolve();
  }

  outageOf(tx: StorageTransaction): Error | undefined {
    const failure = asPostgres(tx).tracker?.databaseFailure;
    return failure ? this.#connections.translateError("process a message", failure) as Error : undefined;
  }

  hasSessionEnded(tx: StorageTransaction): boolean {
    return asPostgres(tx).tracker?.errors.some(isSessionEnd) ?? false;
  }

  override async park(message: KeptMessage, parking: Parking, now?: Instant): Promise<boolean> {
    return await super.park(message, await this.#storable(parking), now);
  }

  override async bury(message: KeptMessage, burial: Burial, now?: Instant): Promise<boolean> {
    return await super.bury(message, await this.#storable(burial), now);
  }

  async claim(
    { consumer, worker, limit, leaseMs, outside, exceptTopics = [] }: InboxClaim,
    now?: Instant,
  ): Promise<ClaimedMessage[]> {
    const except = JSON.stringify(exceptTopics);
    const parameters = [consumer, worker, limit, String(leaseMs), String(outside), stampOrNull(now), except];
    const rows = await this.#connections.onRelayPool("claim messages", this.#statements.claimMessages, parameters);
    return rows.map((row) => claimedMessageOf(row, worker, instant));
  }

  async open(tx: StorageTransaction, fence: Fence, timeoutMs: number): Promise<boolean> {
    const parameters = [...fenceParameters(fence), String(Math.ceil(timeoutMs))];
    const row = ifHeld(await this.#runner.beforeHandler(tx)(this.#statements.openMessage, parameters));
    if (row === undefined) return false;
    const [role, ...session] = row;
    recordSession(tx, session);
    this.#roles.set(tx, String(role));
    return true;
  }

  override async settle(
    fence: Fence,
    settlement: InboxSettlement,
    now?: Instant,
    within?: StorageTransaction,
  ): Promise<boolean> {
    const stored = await this.#storable(settlement, within);
    const role = within && this.#roles.get(within);
    // Both role switches are pipelined; if either fails, so does the commit.
    const alone = (statement: Statement) => void asPostgres(within!).joined.run(statement, [], false).catch(() => {});
    if (role !== undefined) alone(switchRole(role));
    const isSettled = await super.settle(fence, stored, now, within);
    if (role !== undefined) alone(RESTORE_ROLE);
    return isSettled;
  }

  async renew(fences: readonly Fence[], leaseMs: number, now?: Instant): Promise<Set<string>> {
    if (fences.length === 0) return new Set();
    const list = fences.map(({ id, claimedBy, claimedAt }) => ({ i: id, w: claimedBy, c: stamp(claimedAt) }));
    const parameters = [JSON.stringify(list), String(leaseMs), stampOrNull(now)];
    const rows = await this.#connections.onRelayPool(
      "renew claims of messages",
      this.#statements.renewMessages,
      parameters,
    );
    return new Set(rows.map(([id]) => String(id)));
  }

  async endStalled(afterMs: number): Promise<number> {
    const { endStalledMessages } = this.#statements;
    return (await this.#connections.onRelayPool("find stalled sessions", endStalledMessages, [String(afterMs)])).length;
  }

  async #storable<Outcome extends object>(outcome: Outcome, within?: StorageTransaction): Promise<Outcome> {
    const run: Run = (statement, parameters) =>
      within === undefined
        ? this.#connections.onWorkPool("read the database encoding", statement, parameters)
        : this.#runner.inMessage(within)(statement, parameters);
    const [described] = await storable(run, this.#statements, [outcome]);
    return described!;
  }
}

/** Records what a message's first statement has returned about its session. */
function recordSession(tx: StorageTransaction, [pid, idleLimit, totalLimit]: Row): void {
  const { tracker } = asPostgres(tx);
  tracker?.timeouts.set(idleLimit, totalLimit);
  if (tracker?.session) tracker.session.pid = String(pid);
}

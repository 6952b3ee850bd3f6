/** Ends the sessions of frozen workers, and warns of those that this role cannot end or cannot see into. */
import { logger } from "../../util/log.ts";
import { warnOnce } from "../../util/once.ts";
import type { Run } from "./drivers/client.ts";
import type { StalledSession, TransactionAges } from "./statements/stalled_sessions.ts";
import { type PostgresStatement, query } from "./statements/statement.ts";

const log = logger(["storage", "postgres"]);

const REMEDY = "Give all workers the same login, or grant theirs pg_read_all_stats and pg_signal_backend";

/** A repeated search for stalled sessions. `Limit` says how long they may be silent. */
export class StalledSessions<Limit> {
  readonly #statement: PostgresStatement<{ afterMs: Limit; ages: TransactionAges }, StalledSession>;
  /** When a search first saw each open transaction of another login, whose age Postgres hides. */
  #firstSeenAt = new Map<string, number>();

  constructor(statement: PostgresStatement<{ afterMs: Limit; ages: TransactionAges }, StalledSession>) {
    this.#statement = statement;
  }

  /** Returns how many sessions it has ended. */
  async end(run: Run, afterMs: Limit): Promise<number> {
    const ages = Object.fromEntries([...this.#firstSeenAt].map(([id, at]) => [id, performance.now() - at]));
    const sessions = await query(run, this.#statement, { afterMs, ages });
    this.#firstSeenAt = new Map(
      sessions.filter(({ isHidden }) => isHidden)
        .map(({ transactionId }) => [transactionId!, this.#firstSeenAt.get(transactionId!) ?? performance.now()]),
    );
    for (const session of sessions) if (session.isBlocking && !session.mayEnd) this.#warnOf(session);
    return sessions.filter(({ wasEnded }) => wasEnded).length;
  }

  #warnOf({ pid, login, transactionId, isHidden }: StalledSession): void {
    const problem = isHidden
      ? "has held up work for longer than its handler's timeout, and this role cannot see whether it is frozen"
      : "is frozen and holds up work, and this role may not end it; run select pg_terminate_backend({pid}) as its login";
    warnOnce(this, "stalled session", `${pid} ${transactionId}`, () => {
      log.warn(`session {pid} of login {login} ${problem}. ${REMEDY}`, { pid, login });
    });
  }
}

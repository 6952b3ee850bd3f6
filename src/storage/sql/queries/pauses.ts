import type { Runner } from "../runner.ts";
import type { Instant } from "../../../util/instant.ts";
import type { StorageTransaction } from "../../contract/transaction.ts";
import { Reader } from "../reader.ts";
import { type Sql, sql } from "../template.ts";
import { epochMs, flag, integer, json, nullable, text } from "../columns.ts";
import type { Dialect } from "../dialect.ts";
import { ROUTER_KEY } from "../../contract/routing.ts";

/** The latest pause of a receiver, target or lane, which may have ended. Times are in milliseconds since 1970. */
export interface PauseRecord {
  /** What `name` refers to. */
  readonly scope: "receiver" | "lane";
  /** The receiver's key or the lane's name. For a target, the key followed by `#` and the target's digest. */
  readonly name: string;
  /** Set if only one target is paused. `receivers` is then empty. */
  readonly target?: { readonly receiverKey: string; readonly name: string };
  /** The number of writes so far. */
  readonly version: number;
  /** The receivers that the pause covered when it was written. Processes that lack their declarations rely on this. */
  readonly receivers: readonly string[];
  /** Why it was paused, or null. */
  readonly reason: string | null;
  /** Who paused it, or null. */
  readonly actor: string | null;
  /** When it began. */
  readonly sinceMs: number;
  /** When it ends or ended; null if it lasts until resumed. */
  readonly untilMs: number | null;
  /** Whether it was resumed. A resumed pause does not apply again if the clock steps back to before `untilMs`. */
  readonly isResumed: boolean;
  /** Earlier pauses, oldest first. They are kept because paused time does not count towards `giveUpAfter`. */
  readonly earlier: readonly (readonly [sinceMs: number, untilMs: number])[];
}

/** All pause records at one time. */
export interface PauseSnapshot {
  /** The records, in any order. */
  readonly records: readonly PauseRecord[];
  /** The time of the read, in milliseconds since 1970. */
  readonly nowMs: number;
  /** Whether any event of a plain producer waits to be routed. Present only if the read asked for it. */
  readonly hasUnrouted?: boolean;
}

type State = Omit<PauseRecord, "scope" | "name" | "version">;

/** Reads and writes pauses. */
export function pauseQueries(runner: Runner) {
  const db = runner.dialect;

  return {
    /**
     * Reads all records.
     *
     * @param looksForUnrouted also finds `hasUnrouted`, in the same statement
     */
    async read(now?: Instant, within?: StorageTransaction, looksForUnrouted = false): Promise<PauseSnapshot> {
      // Reads every pause and the database's time. Without any pause, the left join still returns a row for the time.
      const rows = await new Reader(runner, "read the pauses", "relay", within).rows({
        sql: (columns) =>
          sql`
        select ${columns}
        from (select 1) one_row
        left join ${db.table("pauses")} pause on true
        order by pause.scope, pause.name`,
        columns: {
          nowMs: epochMs(db.clock(now)),
          hasUnrouted: flag(looksForUnrouted ? hasUnroutedEvents(db) : "false"),
          scope: text<PauseRecord["scope"]>("pause.scope"),
          name: text("pause.name"),
          version: integer("pause.version"),
          state: nullable(json<State>("pause.state")),
        },
      });
      const records = rows.flatMap(({ scope, name, version, state }) =>
        state ? { ...state, scope, name, version } : []
      );
      const { nowMs, hasUnrouted } = rows[0]!;
      return { nowMs, records, ...looksForUnrouted && { hasUnrouted } };
    },

    /** Writes a record if its stored version is still `version`, which is 0 for a new one. Returns whether it did. */
    async compareAndSet({ scope, name, version, ...state }: PauseRecord): Promise<boolean> {
      const pause = { scope, name, expectedVersion: version, state: JSON.stringify(state) };
      return (await runner.on("change a pause").run("writePause", pause)).length > 0;
    },
  };
}

/** Whether any event waits to be routed. The order keeps the planner on the index, which `exists` would not. */
function hasUnroutedEvents(db: Dialect): Sql {
  return sql`(
    select delivery.id
    from ${db.owed} and delivery.receiver_key = ${ROUTER_KEY}
    order by ${db.queueAt("delivery")}, delivery.id
    limit 1
  ) is not null`;
}

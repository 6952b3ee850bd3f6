import type { Instant } from "../../util/instant.ts";
import type { PauseRecord, PauseSnapshot, StoragePauses } from "../contract/pauses.ts";
import type { StorageTransaction } from "../contract/transaction.ts";
import { epochMs, flag, integer, json, nullable, text } from "./columns.ts";
import { Reader } from "./reader.ts";
import { hasUnroutedEvents } from "./routing.ts";
import type { Runner } from "./runner.ts";
import { sql } from "./template.ts";

type State = Omit<PauseRecord, "scope" | "name" | "version">;

/** Implements `StoragePauses`. */
export function pausesOn(runner: Runner): StoragePauses {
  return {
    read: (now, within, looksForUnrouted = false) => readPauses(runner, now, within, looksForUnrouted),
    async compareAndSet({ scope, name, version, ...state }) {
      const pause = { scope, name, expectedVersion: version, state: JSON.stringify(state) };
      return (await runner.on("change a pause").run("writePause", pause)).length > 0;
    },
  };
}

async function readPauses(
  runner: Runner,
  now: Instant | undefined,
  within: StorageTransaction | undefined,
  looksForUnrouted: boolean,
): Promise<PauseSnapshot> {
  // Reads every pause and the database's time. Without any pause, the left join still returns a row for the time.
  const rows = await new Reader(runner, "read the pauses", "relay", within).rows({
    sql: (columns) =>
      sql`
        select ${columns}
        from (select 1) one_row
        left join ${runner.dialect.table("pauses")} pause on true
        order by pause.scope, pause.name`,
    columns: {
      nowMs: epochMs(runner.dialect.clock(now)),
      hasUnrouted: flag(looksForUnrouted ? hasUnroutedEvents(runner.dialect) : "false"),
      scope: text<PauseRecord["scope"]>("pause.scope"),
      name: text("pause.name"),
      version: integer("pause.version"),
      state: nullable(json<State>("pause.state")),
    },
  });
  const records = rows.flatMap(({ scope, name, version, state }) => state ? { ...state, scope, name, version } : []);
  const { nowMs, hasUnrouted } = rows[0]!;
  return { nowMs, records, ...looksForUnrouted && { hasUnrouted } };
}

import type { PauseRecord, StoragePauses } from "../pauses.ts";
import { epochMs, integer, json, nullable, text } from "./columns.ts";
import { Reader } from "./reader.ts";
import type { Runner } from "./runner.ts";
import { sql } from "./template.ts";

type State = Omit<PauseRecord, "scope" | "name" | "version">;

/** Implements `StoragePauses`. */
export function pausesOn(runner: Runner): StoragePauses {
  let hasTable = false;
  return {
    async read(now, within) {
      // Reading a missing table would abort the caller's transaction.
      hasTable ||= (await runner.on("read the pauses", within).run("hasPauses", {})).length > 0;
      if (!hasTable) return { records: [], nowMs: now === undefined ? Date.now() : Number(now / 1000n) };
      // The join returns the time even if there is no pause.
      const rows = await new Reader(runner, "read the pauses", "relay", within).rows({
        nowMs: epochMs(runner.dialect.clock(now)),
        scope: text<PauseRecord["scope"]>("p.scope"),
        name: text("p.name"),
        version: integer("p.version"),
        state: nullable(json<State>("p.state")),
      }, sql`from (select 1) one left join ${runner.dialect.table("pauses")} p on true order by p.scope, p.name`);
      const records = rows.flatMap(({ scope, name, version, state }) =>
        state ? { ...state, scope, name, version } : []
      );
      return { nowMs: rows[0]!.nowMs, records };
    },
    async compareAndSet({ scope, name, version, ...state }) {
      const pause = { scope, name, expectedVersion: version, state: JSON.stringify(state) };
      return (await runner.on("change a pause").run("writePause", pause)).length > 0;
    },
  };
}

import type { PauseRecord, StoragePauses } from "../pauses.ts";
import { parsed } from "./rows.ts";
import type { Runner } from "./runner.ts";

type State = Omit<PauseRecord, "scope" | "name" | "version">;
type StoredPause = [scope: PauseRecord["scope"], name: string, version: number, state: State];

/** Implements `StoragePauses`. */
export function pausesOn(runner: Runner): StoragePauses {
  let hasTable = false;
  return {
    async read(now, within) {
      const on = runner.on("read the pauses", within);
      // Reading a missing table would abort the caller's transaction.
      hasTable ||= (await on.values("hasPauses")).length > 0;
      if (!hasTable) return { records: [], nowMs: now === undefined ? Date.now() : Number(now / 1000n) };
      const [nowMs, rows] = (await parsed<[number, StoredPause[]]>(on.values("readPauses", now)))[0]!;
      return { nowMs, records: rows.map(([scope, name, version, state]) => ({ ...state, scope, name, version })) };
    },
    async compareAndSet({ scope, name, version, ...state }) {
      const on = runner.on("change a pause");
      return (await on.values("writePause", scope, name, String(version), JSON.stringify(state))).length > 0;
    },
  };
}

// Deno's test sanitizers report any timer that outlives a storage, even an unref'd one.
import assert from "node:assert/strict";
import { it } from "node:test";
import { Pool } from "pg";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { nativeTimers, rearmSharedTimer } from "../../../src/util/shared_timer.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { StoppedClock } from "../../support/manual_time.ts";
import { waitFor } from "../../support/wait_for.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

function isSharedTimerSet(): boolean {
  const { clearTimeout } = nativeTimers;
  let isSet = false;
  nativeTimers.clearTimeout = (timer) => {
    isSet = true;
    clearTimeout(timer);
  };
  rearmSharedTimer();
  nativeTimers.clearTimeout = clearTimeout;
  return isSet;
}

for (const when of ["before", "after"]) {
  it(`leaves no timer if it closes ${when} a refused request on a shared pool has ended`, async () => {
    await using stack = new AsyncDisposableStack();
    const logs = await recordLogs();
    const { sql, url, schema: role } = stack.use(await freshSchema(postgresUrls()[0]!.url));
    await sql.unsafe(`create role ${role} login password 'test' connection limit 0`);
    stack.defer(async () => void await sql.unsafe(`drop role ${role}`));
    const connectionString = Object.assign(new URL(url), { username: role, password: "test" }).href;
    const pool = stack.adopt(new Pool({ connectionString }), (pool) => pool.end());
    stack.use(new StoppedClock());
    const storage = backendOf(postgresStorage(pool));

    const request = storage.transaction(() => Promise.resolve("done"));
    await waitFor(() => logs.lines("warning").some((line) => line.includes("53300")), { what: "a refusal" });
    assert.equal(isSharedTimerSet(), true);
    if (when === "before") await storage.close();
    await sql.unsafe(`alter role ${role} connection limit 1`);
    assert.equal(await request, "done");
    if (when === "after") await storage.close();

    assert.equal(isSharedTimerSet(), false);
    assert.equal((await pool.query("select 1")).rowCount, 1);
  });
}

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import postgres from "postgres";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { postgresUrls } from "../../support/databases.ts";
import { moveClock } from "../../support/monotonic_clock.ts";
import { tcpProxy } from "../../support/tcp_proxy.ts";
import { waitFor } from "../../support/wait_for.ts";
import { GivenSchema } from "./given.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const LIMIT_MS = 600_000;

/** A frozen session that locks a message and a delivery, and a storage of another login that has these roles. */
async function givenFrozen(url: string, stack: AsyncDisposableStack, roles: readonly string[]) {
  const given = stack.use(await GivenSchema.migrated(url, "postgres.js 4"));
  const { schema } = given.place;
  async function urlOfNewLogin(login: string, roles: readonly string[]): Promise<string> {
    await given.query(`
      create role ${login} login password 'test';
      grant usage on schema ${schema} to ${login};
      grant all on all tables in schema ${schema} to ${login}`);
    stack.defer(async () => void await given.query(`drop owned by ${login}; drop role ${login}`));
    for (const role of roles) await given.query(`grant ${role} to ${login}`);
    return Object.assign(new URL(url), { username: login, password: "test" }).href;
  }
  const [frozenUrl, ownUrl] = [
    await urlOfNewLogin(`${schema}_blue`, []),
    await urlOfNewLogin(`${schema}_green`, roles),
  ];
  await given.fire();
  await given.claim(1, 1);

  const proxy = stack.use(await tcpProxy(frozenUrl));
  const frozen = stack.adopt(postgres(proxy.url), (sql) => sql.end({ timeout: 0 }));
  frozen.begin(async (tx) => {
    await tx.unsafe(`
      select from ${given.table("deliveries")} for update;
      insert into ${given.table("inbox")} (consumer, message_id, received_at, available_at, max_attempts)
      values ('stock', 'a', now(), now(), 1)`);
    proxy.mute();
    await tx`select ${"stalled"}::text`;
  }).catch(() => {});
  const sessions = () =>
    given.query(`
      select pid
      from pg_stat_activity
      where usename = '${schema}_blue' and state = 'active' and wait_event = 'ClientRead'
        and query_start < clock_timestamp() - interval '1 second'`);
  const { pid } = await waitFor(async () => (await sessions())[0], { what: "the session to stall" });
  const storage = backendOf(postgresStorage(stack.adopt(postgres(ownUrl), (sql) => sql.end()), { schema }));
  const sweep = async (afterMs: number) =>
    await storage.endStalled({ "stock.reserve": afterMs }) + await storage.inbox.endStalled(afterMs);
  return { sweep, sessions, subject: `session ${pid} of login ${schema}_blue` };
}

for (const { version, url } of postgresUrls()) {
  describe(`a frozen session of another login, Postgres ${version}`, () => {
    async function warningsOf(subject: string): Promise<() => string[]> {
      const logs = await recordLogs();
      return () => logs.lines("warning").filter((line) => line.replaceAll('"', "").includes(subject));
    }

    it("is reported once it has outlasted the timeout, if its state is hidden", async () => {
      await using stack = new AsyncDisposableStack();
      const { sweep, sessions, subject } = await givenFrozen(url, stack, ["pg_signal_backend"]);
      const warnings = await warningsOf(subject);
      assert.deepEqual([await sweep(LIMIT_MS), await sweep(LIMIT_MS), warnings()], [0, 0, []]);

      moveClock(LIMIT_MS);
      assert.deepEqual([await sweep(LIMIT_MS), await sweep(LIMIT_MS)], [0, 0]);
      assert.equal(warnings().length, 2, "once for the delivery, and once for the message");
      for (const line of warnings()) assert.match(line, /cannot see whether it is frozen.*pg_read_all_stats/);
      assert.equal((await sessions()).length, 1);
    });

    it("is reported if it may not be ended", async () => {
      await using stack = new AsyncDisposableStack();
      const { sweep, subject } = await givenFrozen(url, stack, ["pg_read_all_stats"]);
      const warnings = await warningsOf(subject);
      assert.equal(await sweep(1), 0);
      assert.equal(warnings().length, 2);
      for (const line of warnings()) assert.match(line, /may not end it.*pg_signal_backend/);
    });

    it("is ended with the roles that the warning names", async () => {
      await using stack = new AsyncDisposableStack();
      const { sweep, sessions } = await givenFrozen(url, stack, ["pg_read_all_stats", "pg_signal_backend"]);
      assert.ok(await sweep(1) > 0);
      await waitFor(async () => (await sessions()).length === 0, { what: "its end" });
    });
  });
}

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Client } from "pg";
import { TransactionSession } from "../../../src/storage/postgres/connection/transaction_session.ts";
import { freshDatabase } from "../../support/databases.ts";
import { waitFor } from "../../support/wait_for.ts";

/** What the watched session and the checking one run first. */
const STATES: Record<string, { watched: string[]; checking?: string }> = {
  "an idle transaction": { watched: ["begin"] },
  "an aborted transaction": { watched: ["begin", "select 1 / 0"] },
  "a transaction whose activity is not tracked": { watched: ["set track_activities = off", "begin"] },
  "a transaction that the checking role may not inspect": { watched: ["begin"], checking: "set role pg_read_all_data" },
};

async function startWatching(stack: AsyncDisposableStack, state: string, knowsPid: boolean) {
  const { url } = stack.use(await freshDatabase());
  const connect = async () => {
    const client = stack.adopt(new Client(url), (client) => client.end());
    await client.connect();
    return client;
  };
  const watched = await connect();
  const checking = await connect();
  const { rows: [{ pid }] } = await watched.query("select pg_backend_pid()::text as pid");
  for (const text of STATES[state]!.watched) await watched.query(text).catch(({ code }) => assert.equal(code, "22012"));
  await checking.query(STATES[state]!.checking ?? "");
  const seen = { checks: 0, disconnects: 0 };
  const session = new TransactionSession({
    deadlineMs: 40,
    isSingle: false,
    async onRelayPool(_, { text }, values) {
      const { rows } = await checking.query({ text, values: [...values], rowMode: "array" });
      seen.checks++;
      return rows;
    },
  }, () => seen.disconnects++);
  if (knowsPid) session.pid = pid;
  session.watch();
  stack.defer(() => session.unwatch());
  await waitFor(() => seen.checks > 3 || seen.disconnects > 0, { what: "three checks" });
  return { watched, seen };
}

for (const knowsPid of [true, false]) {
  describe(`a watched session whose process id is ${knowsPid ? "known" : "unknown"}`, () => {
    for (const state of Object.keys(STATES)) {
      it(`is gone only once it has ended, in ${state}`, async () => {
        await using stack = new AsyncDisposableStack();
        const { watched, seen } = await startWatching(stack, state, knowsPid);
        assert.equal(seen.disconnects, 0);
        await watched.end();
        assert.equal(await waitFor(() => seen.disconnects, { what: "the disconnect" }), 1);
      });
    }

    it("is gone if the process has a newer transaction", async () => {
      await using stack = new AsyncDisposableStack();
      const { watched, seen } = await startWatching(stack, "an idle transaction", knowsPid);
      await watched.query("rollback and chain");
      assert.equal(await waitFor(() => seen.disconnects, { what: "the disconnect" }), 1);
    });
  });
}

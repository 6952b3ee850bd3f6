/** The shared suite covers each kind of durable receiver. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createClient } from "@libsql/client";
import {
  consumer,
  createOutbox,
  deliverPending,
  deliverTask,
  event,
  fire,
  handle,
  receiveMessage,
  receiver,
  type TaskMessage,
} from "../../../mod.ts";
import { checkReturned } from "../../../src/retry/handler_mistakes.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";

/** As returned by resend 6.45 and @supabase/supabase-js 2.109. */
const FAILURES = {
  resend: { data: null, error: { statusCode: 403, name: "validation_error", message: "s3cret" }, headers: {} },
  gateway: { data: null, error: { error: "s3cret" }, headers: {} },
  query: { success: false, error: { message: "" }, data: null, count: null, status: 500, statusText: "" },
  auth: { data: { user: null }, error: new Error("s3cret") },
};

describe("a returned { data, error }", () => {
  it("causes a warning for each failure of an SDK, without quoting it", async () => {
    for (const [name, value] of Object.entries(FAILURES)) {
      const logs = await recordLogs();
      checkReturned(value, {}, name);
      assert.match(logs.problems().join(), /returned \{ data, error \} with an error, .* and throw it$/, name);
      assert.doesNotMatch(logs.everything, /s3cret/);
    }
  });

  it("causes none for a success, a database row or an unreadable value", async () => {
    const values = [
      ...[null, undefined, false, 0, "", [], "a stored error"].map((error) => ({ data: null, error })),
      { id: 1, data: { total: 1 }, error: { message: "a stored error" } },
      Object.create(null),
      Object.defineProperty({ data: null }, "error", { get: () => assert.fail("unreadable") }),
      new Proxy({}, { has: () => assert.fail("unreadable") }),
    ];
    const logs = await recordLogs();
    for (const value of [...values, values]) checkReturned(value, {}, "mail");
    assert.deepEqual(logs.problems(), []);
  });

  it("is a success with one warning, inline, on commit, in a task and in a consumer", async () => {
    const Paid = event<null>("paid");
    const work = () => Promise.resolve(FAILURES.resend);
    const tasks: TaskMessage[] = [];
    const storage = libsqlStorage(createClient({ url: ":memory:" }));
    await using outbox = createOutbox({
      storage,
      tasks: { enqueue: (task) => Promise.resolve(void tasks.push(task)) },
      receivers: [
        receiver(Paid, "inline", work, { mode: "inline" }),
        receiver(Paid, "on-commit", work, { mode: "on-commit" }),
        receiver(Paid, "task", work, { site: "task" }),
      ],
    });
    const billing = consumer("billing", { storage, handlers: { paid: handle(Paid, work) } });
    const body = new TextEncoder().encode('{"payload":null}');
    const logs = await recordLogs();
    for (const id of ["m1", "m2"]) {
      await outbox.transaction((tx) => fire(tx, Paid(null)));
      await deliverPending(outbox);
      assert.equal(await deliverTask(outbox, tasks.pop()!), "succeeded");
      assert.equal(await receiveMessage(billing, { id, topic: "paid", key: null, headers: {}, body }), "processed");
    }
    const warned = logs.problems().map((line) => /"([\w-]+)" returned \{ data, error \}/.exec(line)?.[1]);
    assert.deepEqual(warned, ["inline", "on-commit", "task", "billing"]);
  });
});

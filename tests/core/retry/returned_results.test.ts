/** The shared suite covers each kind of durable receiver. */
import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { describe, it } from "node:test";
import { createClient } from "@libsql/client";
import {
  composeAround,
  consumer,
  createOutbox,
  type CreateOutboxOptions,
  deliverPending,
  deliverTask,
  event,
  fire,
  handle,
  NoLongerNeeded,
  type Outbox,
  PermanentFailure,
  publish,
  receiveMessage,
  receiver,
  runRelay,
  type TaskMessage,
} from "../../../mod.ts";
import { requireSuccess } from "../../../src/retry/returned_value.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { inProcessBroker } from "../../../src/testing/mod.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";

const check = (value: unknown): Promise<void> => requireSuccess(value, "mail");
const nothing = (): void => {};

const EFFECT_3 = { [Symbol.for("effect/Effect")]: {} };
const EFFECT_4 = { "~effect/Effect": {} };
const RESEND_FAILURE = {
  data: null,
  error: { statusCode: 403, name: "validation_error", message: "s3cret" },
  headers: {},
};

/** The libraries' results for a given reason, in the shapes of the releases named. */
const FAILED_RESULTS: Record<string, (reason: unknown) => unknown> = {
  "resend 6.51": (error) => ({ data: null, error, headers: {} }),
  "supabase-js 2.121": (error) => ({ success: false, error, data: null, count: null, status: 500, statusText: "" }),
  "neverthrow 8.2, ts-results-es 7.1 and better-result 3.0": (error) => ({ error, isErr: () => true }),
  "true-myth 9.4": (error) => ({ error, isErr: true }),
  "oxide.ts 1.1": (error) => ({ isErr: () => true, unwrapErr: () => error }),
  "ts-results 3.3": (val) => ({ ok: false, err: true, val }),
  "fp-ts 2.16": (left) => ({ _tag: "Left", left }),
  "Either of effect 3.22": (left) => ({ ...EFFECT_3, _tag: "Left", left }),
  "Exit of effect 3.22": (error) => ({ ...EFFECT_3, _tag: "Failure", cause: { _tag: "Fail", error } }),
  "Exit of effect 4.2": (defect) => ({ ...EFFECT_4, _tag: "Failure", cause: { reasons: [{ _tag: "Die", defect }] } }),
  "Result of effect 4.2": (failure) => ({ _tag: "Failure", failure }),
  "Promise.allSettled": (reason) => [{ status: "fulfilled", value: 1 }, { status: "rejected", reason }],
  "{ ok: false }": (error) => ({ ok: false, error, requestId: "r1" }),
  "{ success: false } without the id that it would have had": (error) => ({ success: false, messageId: null, error }),
  "{ error }": (error) => ({ error }),
};

describe("a returned failure", () => {
  for (const [name, resultOf] of Object.entries(FAILED_RESULTS)) {
    it(`of ${name} is thrown, also from a promise or a list`, async () => {
      const error = new PermanentFailure("no");
      const result = resultOf(error);
      const settled = [{ status: "fulfilled", value: result }];
      for (const value of [result, Promise.resolve(result), [1, [result]], [Promise.resolve(result)], settled]) {
        await assert.rejects(check(value), (thrown) => thrown === error);
      }
      const reason = { message: "no" };
      await assert.rejects(check(resultOf(reason)), { message: "mail returned a failure: no", cause: reason });
    });
  }

  it("needs no error object", async () => {
    const values = [{ error: "no" }, { data: null, error: "no" }, { success: false, message: "no" }];
    for (const value of [...values, [Promise.reject("no")]].reverse()) {
      await assert.rejects(check(value), /^ReturnedFailure: mail returned a failure: no$/);
    }
  });

  it("is a response of any client that is not ok", async () => {
    const responses = [
      new Response(null, { status: 503 }),
      { status: 503, headers: new Headers(), data: "as from axios" },
      { statusCode: 503, headers: {}, body: Readable.from(["as from undici"]) },
      { error: undefined, response: new Response(null, { status: 503 }) },
      { isErr: () => true, error: new Response(null, { status: 503 }) },
    ];
    for (const response of responses) await assert.rejects(check(response), /a response with HTTP status 503$/);
    await assert.rejects(check(Response.redirect("https://mail.example")), /HTTP status 302$/);
  });

  it("in a list outranks a control error, which would end the work", async () => {
    await assert.rejects(check([new NoLongerNeeded(), new RangeError("no")]), RangeError);
  });

  it("in a list of promises is thrown once all have settled", async () => {
    const last = Promise.withResolvers<void>();
    const steps: string[] = [];
    const checking = check([Promise.reject(new Error("no")), last.promise]).catch(() => steps.push("failed"));
    await check([Promise.resolve([Promise.resolve([Promise.resolve()])])]);
    steps.push("settled");
    last.resolve();
    await checking;
    assert.deepEqual(steps, ["settled", "failed"]);
  });
});

describe("a returned response", () => {
  it("gives up its unread body, whatever its status", async () => {
    let cancelled = 0;
    const responseOf = (status: number) =>
      new Response(new ReadableStream({ cancel: () => void cancelled++ }), { status });
    await check(responseOf(200));
    const body = Readable.from(["unread"]);
    const responses = [responseOf(500), responseOf(500), responseOf(200), { statusCode: 200, headers: {}, body }];
    await assert.rejects(check(responses), /HTTP status 500/);
    assert.deepEqual([cancelled, body.readableFlowing], [4, true]);
  });

  it("keeps a body that is being read", async () => {
    const response = new Response("sent");
    const text = response.text();
    await check(response);
    assert.equal(await text, "sent");
  });
});

describe("returned work that never ran", () => {
  const UNRUN: Record<string, unknown[]> = {
    "a function": [nothing, [nothing]],
    "a generator": [function* () {}(), async function* () {}()],
    "an iterator": [[1].values().map(nothing)],
    "a module": [{ [Symbol.toStringTag]: "Module" }],
    "an Effect": [EFFECT_3, EFFECT_4, { "~effect/Stream": {} }],
    "an Observable": [{ subscribe: nothing, pipe: nothing }],
    "a query": [{ execute: nothing, compile: nothing }, { execute: nothing, getQuery: nothing }],
  };
  for (const [name, values] of Object.entries(UNRUN)) {
    it(`fails as ${name}`, async () => {
      for (const value of values) {
        await assert.rejects(check(value), new RegExp(`^TypeError: Cannot run mail: it returned ${name}, `));
      }
    });
  }
});

describe("a returned success", () => {
  async function assertSucceed(values: readonly unknown[]): Promise<void> {
    for (const value of [...values, values]) await check(value);
  }

  it("may be a database row with any columns", () =>
    assertSucceed([
      { id: 1, error: "a stored error" },
      { id: 1, data: null, error: { message: "a stored error" } },
      { name: "import", error: "a stored error" },
      { data: { total: 1 }, error: { message: "a stored error" } },
      { order_id: 1, success: false, error: "declined" },
      { orderId: 1, ok: false },
      { ID: 1, ok: false },
      { uuid: "0a1b", success: false },
      { email: "ada@example.com", success: false, created_at: new Date() },
      // As from Sequelize, whose columns are on the prototype.
      Object.assign(Object.create({ id: 1, success: false, save: nothing }), { dataValues: { id: 1, success: false } }),
      { status: 500, headers: {}, body: "a logged request" },
      { status: "rejected", reason: "out of stock" },
      Object.assign([{ error: "the only column" }], { command: "UPDATE" }),
    ]));

  it("may be any library's successful result", () =>
    assertSucceed([
      ...[null, undefined, false, 0, "", []].map((error) => ({ data: null, error })),
      { ok: true },
      { isErr: () => false },
      ...["Success", "Right", "Some", "None"].map((_tag) => ({ ...EFFECT_3, _tag })),
      { ...EFFECT_3, [Symbol.for("effect/Fiber")]: {} },
      { subscribe: nothing, pipe: nothing, next: nothing },
      [Promise.resolve(new Response(null, { status: 204 }))],
    ]));

  it("may be unreadable or cyclic", () => {
    const cyclic: unknown[] = [];
    cyclic.push(cyclic, cyclic);
    return assertSucceed([
      cyclic,
      Object.create(null),
      Object.defineProperty({ data: null }, "error", { get: () => assert.fail("unreadable") }),
      new Proxy({}, { has: () => assert.fail("unreadable") }),
    ]);
  });
});

describe("a callback that returns a failure", () => {
  const Paid = event<null>("paid");
  const work = (): never => Promise.resolve(RESEND_FAILURE) as never;
  const LOGGED = "ReturnedFailure, caused by validation_error (HTTP 403)";
  const pay = (outbox: Outbox) => outbox.transaction((tx) => fire(tx, Paid(null)));

  function open(options: Omit<CreateOutboxOptions, "storage">): Outbox {
    return createOutbox({ storage: libsqlStorage(createClient({ url: ":memory:" })), ...options });
  }

  async function assertLogs(run: () => Promise<void>, ...starts: string[]): Promise<void> {
    const logs = await recordLogs();
    await run();
    for (const start of starts) {
      assert.ok(logs.problems().some((line) => line.includes(start) && line.includes(LOGGED)), logs.everything);
    }
    assert.doesNotMatch(logs.everything, /s3cret/);
  }

  it("fails the fire if it is an inline receiver", async () => {
    await using outbox = open({ receivers: [receiver(Paid, "inline", work, { mode: "inline" })] });
    await assert.rejects(pay(outbox), /receiver "inline" returned a failure: s3cret/);
  });

  it("is logged if it is an on-commit receiver or a hook", async () => {
    await using outbox = open({
      receivers: [
        receiver(Paid, "cache", work, { mode: "on-commit" }),
        receiver(Paid, "mail", work, { onFailure: work }),
      ],
      aroundDelivery: (_, next) => next().catch(work),
    });
    const run = async () => {
      await pay(outbox);
      assert.deepEqual(await deliverPending(outbox, { limit: 1 }), { failed: 1 });
    };
    await assertLogs(run, "on-commit receiver cache", "receiver mail failed", "onFailure", "aroundDelivery");
  });

  it("fails the attempt if it is a broker, or middleware that does not go on", async () => {
    await using outbox = open({
      receivers: [publish({ ...inProcessBroker(), send: work }, Paid), receiver(Paid, "mail", nothing)],
      aroundDelivery: composeAround((ctx, next) => ctx.receiverKey === "mail" ? work() : next()),
    });
    await pay(outbox);
    const run = async () => assert.deepEqual(await deliverPending(outbox, { limit: 2 }), { failed: 2 });
    await assertLogs(run, "receiver publish.", "receiver mail failed");
  });

  it("fails a task, and leaves the delivery owed if it is the task backend", async () => {
    const tasks: TaskMessage[] = [];
    await using outbox = open({
      receivers: [receiver(Paid, "task", work, { site: "task" })],
      tasks: { enqueue: (task) => tasks.push(task) === 1 ? work() : Promise.resolve() },
    });
    await pay(outbox);
    await assertLogs(async () => void await deliverPending(outbox, { limit: 1 }), "to the task backend");
    await deliverPending(outbox, { limit: 1, now: new Date(Date.now() + 60_000) });
    assert.equal(await deliverTask(outbox, tasks[1]!), "failed");
  });

  it("fails a consumer's message, and is logged if it is onDead", async () => {
    await using outbox = open({ receivers: [] });
    const handlers = { paid: handle(Paid, work) };
    const billing = consumer("billing", { outbox, handlers, retry: { maxAttempts: 1 }, onDead: work });
    const message = {
      id: "m1",
      topic: "paid",
      key: null,
      headers: {},
      body: new TextEncoder().encode('{"payload":null}'),
    };
    const run = async () => assert.equal(await receiveMessage(billing, message), "dead");
    await assertLogs(run, "consumer billing failed", "onDead");
  });

  it("ends the relay if it is onReady", async () => {
    await using outbox = open({ receivers: [receiver(Paid, "mail", nothing)] });
    await assert.rejects(runRelay(outbox, { onReady: work, signals: false }), /onReady returned a failure/);
  });

  it("commits if it is the application's own transaction, whose caller gets the result", async () => {
    await using outbox = open({ receivers: [receiver(Paid, "mail", nothing)] });
    assert.equal(await outbox.transaction((tx) => fire(tx, Paid(null)).then(work)), RESEND_FAILURE);
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
  });
});

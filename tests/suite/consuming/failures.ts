import { Buffer } from "node:buffer";
import assert from "node:assert/strict";
import { z } from "zod";
import {
  type Consumer,
  consumer,
  event,
  handle,
  NoLongerNeeded,
  NotYet,
  PermanentFailure,
  receiveMessage,
  RetryAfter,
  retryParked,
} from "../../../mod.ts";
import { claimParked, InboxClaims } from "../../../src/consuming/worker.ts";
import { boundConsumerOf } from "../../../src/consuming/consumer.ts";

import { retry } from "../../../src/consuming/retry.ts";
import {
  again,
  billing,
  type Cases,
  comeDue,
  dead,
  IMPATIENT,
  inbox,
  lapse,
  noting,
  states,
  untilDead,
  upTo,
} from "./given.ts";
import { message, OrderPlaced, raw } from "./samples.ts";
import { staleStatement } from "../../support/database_errors.ts";
import { ManualTimeout } from "../../support/manual_time.ts";
import { HANG_LIMIT_MS, turn } from "../../support/wait_for.ts";
import { messageQueries } from "../../../src/operations/messages/queries.ts";

const failing = (error: unknown) => () => {
  throw error;
};

export const failureCases: Cases = {
  "a stale prepared statement uses no attempt, on arrival or on a retry": async (given) => {
    const attempts: number[] = [];
    const one = billing(given, (_, ctx) => {
      if (attempts.push(ctx.attempt) < 8) throw staleStatement();
    });
    assert.equal(await receiveMessage(one, message()), "parked");
    assert.equal((await retryParked(one)).at(-1), "processed");
    assert.deepEqual(attempts, Array(8).fill(1));
  },

  "a retry that cannot begin its transaction gives its claim back, and uses no attempt": async (given) => {
    const storage = given.changed({ transaction: () => Promise.reject(new Error("tenant not found")) });
    for (const site of ["transaction", "outside"] as const) {
      const handlers = { "order.placed": handle(OrderPlaced, failing(new NotYet(new Date(Date.now() + 3_600_000)))) };
      const options = { handlers, site, rank: () => 1 };
      assert.equal(await receiveMessage(consumer(site, { ...options, storage: given.storage }), message()), "parked");
      await comeDue(given);
      const bound = boundConsumerOf(consumer(site, { ...options, storage }), "retry");
      const worker = {
        name: "worker",
        claims: new InboxClaims(bound, new AbortController().signal),
        stop: undefined,
        onDue() {},
      };
      const [claimed] = await claimParked(bound, worker, 1);
      await assert.rejects(retry(bound, claimed!, worker), { name: "DatabaseUnreachable" });
      await comeDue(given);
      const [next] = await claimParked(bound, worker, 1);
      assert.deepEqual([next?.attempts, next?.lapses], [0, 0]);
    }
  },

  "a returned control error counts as thrown": async (given) => {
    const returning = (error: Error) => billing(given, async (order, ctx) => (await noting(given)(order, ctx), error));
    assert.equal(await receiveMessage(returning(new RetryAfter({ hours: 1 })), message({ id: "m1" })), "parked");
    assert.equal(await receiveMessage(returning(new PermanentFailure("no")), message({ id: "m2" })), "dead");
    const outside = billing(given, () => new RetryAfter({ hours: 1 }), { site: "outside" });
    assert.equal(await receiveMessage(outside, message({ id: "m3" })), "parked");
    assert.deepEqual(await given.notes(), []);
  },

  "a generator handler fails its message": async (given) => {
    assert.equal(await receiveMessage(billing(given, async function* () {}), message({ id: "m1" })), "parked");
    assert.match(
      (await inbox(given))[0]!.last_error!,
      /^TypeError: .*topic "order.placed" in consumer "billing".* generator/,
    );
  },

  "a returned failure parks the message, and rolls its writes back": async (given) => {
    const failures = [new RangeError("no"), new Response(null, { status: 503 }), [Promise.resolve({ error: "no" })]];
    for (const [index, failure] of failures.entries()) {
      const returning = billing(given, async (order, ctx) => (await noting(given)(order, ctx), failure));
      assert.equal(await receiveMessage(returning, message({ id: `m${index}` })), "parked");
    }
    assert.deepEqual(await given.notes(), []);
  },

  "parks a failed message and processes it on retry": async (given) => {
    let fails = true;
    const seen: unknown[] = [];
    const consumer = billing(given, async (order, ctx) => {
      seen.push([ctx.attempt, ctx.maxAttempts, order.order_id, ctx.headers["x-shop"], ctx.key]);
      if (fails) throw new Error("the row is not visible yet");
      await noting(given)(order, ctx);
    });
    assert.equal(await receiveMessage(consumer, message({ headers: { "x-shop": "1" } })), "parked");
    const [row] = await inbox(given);
    assert.deepEqual([row?.status, row?.attempts, row?.last_error, row?.has_body], [
      "parked",
      1,
      "Error: the row is not visible yet",
      true,
    ]);
    assert.deepEqual(await retryParked(consumer), [], "Not before its backoff is over");
    fails = false;
    assert.deepEqual(await again(given, consumer), ["processed"]);
    assert.deepEqual(seen, [[1, 20, 88, "1", "order-88"], [2, 20, 88, "1", "order-88"]]);
    assert.deepEqual(await given.notes(), ["order 88"]);
    assert.deepEqual((await inbox(given)).map(({ status, attempts, has_body }) => [status, attempts, has_body]), [[
      "processed",
      2,
      false,
    ]]);
  },

  "does not process a parked message whose claim was lost": async (given) => {
    let fails = true;
    const consumer = billing(given, async (order, ctx) => {
      if (fails) throw new Error("no luck");
      await noting(given)(order, ctx);
    });
    await receiveMessage(consumer, message());
    fails = false;
    const bound = boundConsumerOf(consumer, "look into it");
    const worker = { name: "late", claims: new InboxClaims(bound), stop: undefined, onDue() {} };
    await comeDue(given);
    const [late] = await claimParked(bound, worker, 1);
    await lapse(given);
    assert.deepEqual(await again(given, consumer), ["processed"]);
    await retry(bound, late!, worker);
    worker.claims.close();
    assert.deepEqual(await given.notes(), ["order 88"]);
    assert.deepEqual(await states(given), ["processed 2"]);
  },

  "dead-letters after 20 failures, keeping reason, error, attempts, headers and body": async (
    given,
  ) => {
    const told: unknown[] = [];
    const consumer = billing(given, failing(new Error("no luck")), { onDead: (message) => void told.push(message) });
    const sent = message({ headers: { "x-shop": "1" } });
    const outcomes: string[] = [await receiveMessage(consumer, sent)];
    for (const _ of upTo(19)) outcomes.push(...await again(given, consumer));
    assert.deepEqual(outcomes, [...Array(19).fill("parked"), "dead"]);
    assert.deepEqual(await again(given, consumer), []);
    const [one, ...more] = await given.storage.queries(messageQueries).dead({ limit: 10 });
    assert.deepEqual(more, []);
    const { messageId, topic, version, key, reason, error, attempts } = one!;
    assert.deepEqual({ topic, version, key, reason, error, attempts }, {
      topic: "order.placed",
      version: 1,
      key: "order-88",
      reason: "exhausted",
      error: "Error: no luck",
      attempts: 20,
    });
    assert.deepEqual(told, [{ consumer: "billing", messageId, topic, reason, error, attempts }]);
    const hex = given.dialect === "postgres" ? "encode(body, 'hex')" : "hex(body)";
    const [kept] = await given.database.query(
      `select ${hex} as body, headers from ${given.database.table("dead_messages")}`,
    );
    assert.equal(String(kept!.body).toLowerCase(), Buffer.from(sent.body).toString("hex"));
    const headers = typeof kept!.headers === "string" ? JSON.parse(kept!.headers) : kept!.headers;
    assert.deepEqual(headers, { "x-shop": "1" });
    assert.deepEqual(await states(given), ["dead 20"]);
    assert.equal(await receiveMessage(consumer, sent), "duplicate", "When it comes again it is known");
  },

  "dead-letters permanent failures by error class, not message": async (
    given,
  ) => {
    assert.equal(await receiveMessage(billing(given, failing(new PermanentFailure("gone"))), message()), "dead");
    assert.equal(await receiveMessage(billing(given, failing(new Error("410 Gone"))), message()), "parked");
    assert.deepEqual(await dead(given), ["permanent 1"]);
  },

  "dead-letters an invalid payload without quoting its value": async (given) => {
    const consumer = billing(given, noting(given), IMPATIENT);
    assert.equal(await receiveMessage(consumer, message({ payload: { order_id: "4111-secret" } })), "parked");
    await untilDead(given, consumer);
    assert.deepEqual(await dead(given), ["mismatched 1"]);
    const [{ error } = { error: "" }] = await given.storage.queries(messageQueries).dead({ limit: 1 });
    assert.match(error!, /order_id/);
    assert.doesNotMatch(error! + given.logs.everything, /secret/);
  },

  "leaves a payload that it rejects to a newer consumer, without using an attempt": async (given) => {
    const old = billing(given, noting(given), { retry: { maxAttempts: 1 } });
    assert.equal(await receiveMessage(old, message({ payload: { order_id: "A-1" } })), "parked");
    assert.deepEqual(await again(given, old), ["parked"]);
    assert.deepEqual(await states(given), ["parked 0"]);
    assert.match((await inbox(given))[0]!.last_error!, /at order_id must be .* unless another release accepts it/);
    assert.equal(given.logs.problems().length, 1);
    const handlers = { "order.placed": handle(event("order.placed"), () => {}) };
    assert.deepEqual(await again(given, billing(given, () => {}, { handlers })), ["processed"]);
  },

  "retries a message whose schema throws": async (given) => {
    let isDown = true;
    const schema = z.any().refine(() => isDown ? Promise.reject(new Error("lookup failed")) : true);
    const handlers = { "order.placed": handle(event("order.placed", { schema }), () => {}) };
    const consumer = billing(given, () => {}, { handlers });
    assert.equal(await receiveMessage(consumer, message()), "parked");
    assert.deepEqual(await states(given), ["parked 1"]);
    isDown = false;
    assert.deepEqual(await again(given, consumer), ["processed"]);
  },

  "dead-letters a malformed message once and recognizes redeliveries": async (given) => {
    const consumer = billing(given, noting(given));
    const broken = [
      raw("{"),
      raw("[]"),
      raw('"text"'),
      raw("null"),
      raw(new Uint8Array([0xff, 0xfe, 0x00])),
      raw('{"event_id":"1"}'),
      raw('{"event_id":"1","version":"one","payload":{}}'),
      raw('{"event_id":"1","version":1.5,"payload":{}}'),
      raw('{"event_id":"1","version":0,"payload":{}}'),
      raw('{"event_id":"1","version":1,"aggregate_id":{},"payload":{}}'),
      raw(`{"event_id":"1","version":1,"payload":${"[".repeat(100)}${"]".repeat(100)}}`),
      raw(`{"event_id":"1","version":1,"payload":${"[".repeat(100_000)}${"]".repeat(100_000)}}`),
      raw(`{"event_id":"1","version":1,"payload":"${"x".repeat(1_100_000)}"}`),
    ];
    for (const one of broken) {
      assert.equal(await receiveMessage(consumer, one), "dead");
      assert.equal(await receiveMessage(consumer, one), "duplicate");
    }
    assert.deepEqual(await dead(given), broken.map(() => "unparseable 0"));
    assert.deepEqual(await given.notes(), []);
  },

  "dead-letters a message without an id once, using the broker's id if any": async (
    given,
  ) => {
    const consumer = billing(given, noting(given));
    for (const id of [null, "", "\ud800", "nul\0"]) {
      const sent = message({ id });
      assert.equal(await receiveMessage(consumer, sent), "dead");
      assert.equal(await receiveMessage(consumer, sent), "duplicate");
    }
    assert.deepEqual(await dead(given), ["unidentified 0", "unidentified 0", "unidentified 0", "unidentified 0"]);
    const known = { ...message({ id: null }), id: "nats-1" };
    assert.equal(await receiveMessage(consumer, known), "processed");
    assert.equal(await receiveMessage(consumer, known), "duplicate");
  },

  "keeps identical unreadable bodies apart if their metadata differs": async (
    given,
  ) => {
    const consumer = billing(given, noting(given));
    const beside = [
      { id: "1" },
      { id: "2" },
      { key: "a" },
      { key: "b" },
      ...["3", "4"].map((id) => ({
        headers: { "ce-specversion": "1.0", "ce-id": id, "ce-source": "/shop", "ce-type": "order.placed" },
      })),
    ];
    for (const fields of beside) {
      // A binary CloudEvent without data is readable, but its payload is invalid.
      assert.equal(await receiveMessage(consumer, raw("", fields)), "headers" in fields ? "parked" : "dead");
      assert.equal(await receiveMessage(consumer, raw("", fields)), "headers" in fields ? "parked" : "duplicate");
    }
    assert.equal((await inbox(given)).length, beside.length);
  },

  "deduplicates an oversized message replayed under a higher limit": async (given) => {
    const sent = { ...message({ id: "event-1", payload: { order_id: 1, status: "x".repeat(30_000) } }), id: "event-1" };
    const strict = { settings: { maxPayloadBytes: 1000 } };
    assert.equal(await receiveMessage(billing(given, noting(given), strict), sent), "dead");
    const consumer = billing(given, noting(given));
    assert.equal(await receiveMessage(consumer, sent), "duplicate");
    assert.deepEqual((await inbox(given)).map(({ message_id }) => message_id), ["event-1"]);
  },

  "a poison message blocks nothing": async (given) => {
    const consumer = billing(given, async (order, ctx) => {
      if (order.order_id === 1) throw new Error("poison");
      await noting(given)(order, ctx);
    });
    const outcomes = [];
    for (const order_id of upTo(3)) outcomes.push(await receiveMessage(consumer, message({ payload: { order_id } })));
    assert.deepEqual(outcomes, ["parked", "processed", "processed"]);
    assert.deepEqual(await given.notes(), ["order 2", "order 3"]);
  },

  "RetryAfter sets the delay; NotYet and bounded deferrals use no attempt": async (
    given,
  ) => {
    let error: Error = new RetryAfter({ hours: 2 });
    const consumer = billing(given, () => {
      throw error;
    }, { retry: { giveUpAfter: { days: 1 } } });
    await receiveMessage(consumer, message());
    assert.deepEqual(await states(given), ["parked 1"]);
    const due = await given.storage.inbox.nextDue("billing");
    given.assertNow(Date.now() + due!, 7_200_000);
    error = new RetryAfter({ seconds: 1 }, { counts: false });
    assert.deepEqual(await again(given, consumer), ["parked"]);
    assert.deepEqual(await states(given), ["parked 1"]);
    error = new NotYet(new Date(Date.now() + 3_600_000));
    assert.deepEqual(await again(given, consumer), ["parked"]);
    assert.deepEqual(await states(given), ["parked 1"]);
    const until = await given.storage.inbox.nextDue("billing");
    given.assertNow(Date.now() + until!, 3_600_000);
  },

  "NoLongerNeeded rolls the handler back, and the message counts as processed at its rank": async (given) => {
    const consumer = billing(given, async (order, ctx) => {
      await noting(given)(order, ctx);
      throw ctx.key === "retried" && ctx.attempt === 1 ? new Error("no luck") : new NoLongerNeeded("refunded");
    }, { rank: ({ headers }) => Number(headers.rank) });
    const receive = (id: string, key: string, rank: string) =>
      receiveMessage(consumer, message({ id, key, headers: { rank } }));
    assert.equal(await receive("a", "first", "2"), "processed");
    assert.equal(await receive("a", "first", "2"), "duplicate");
    assert.equal(await receive("b", "retried", "2"), "parked");
    assert.deepEqual(await again(given, consumer), ["processed"]);
    assert.deepEqual([await receive("c", "first", "1"), await receive("d", "retried", "1")], ["stale", "stale"]);
    assert.deepEqual(await given.notes(), []);
  },

  "NoLongerNeeded ends a handler outside the transaction, but not a rank function": async (given) => {
    const decline = failing(new NoLongerNeeded("refunded"));
    assert.equal(await receiveMessage(billing(given, decline, { site: "outside" }), message({ id: "a" })), "processed");
    assert.equal(await receiveMessage(billing(given, () => {}, { rank: decline }), message({ id: "b" })), "dead");
  },

  "a handler that times out fails and is signalled": async (given) => {
    using timeout = new ManualTimeout();
    let reason: unknown;
    const consumer = billing(given, async (_, ctx) => {
      ctx.signal.addEventListener("abort", () => reason = ctx.signal.reason);
      await timeout.hang();
    }, { timeout: timeout.duration });
    assert.equal(await receiveMessage(consumer, message()), "parked");
    assert.match((reason as Error).message, /did not finish within its timeout of 240000 ms/);
  },

  "writes after an abandoned attempt never commit, on first attempts or retries": async (
    given,
  ) => {
    using timeout = new ManualTimeout();
    const gaveUp: Promise<void>[] = [];
    const consumer = billing(given, async (_, ctx) => {
      if (ctx.attempt === 3) return void await given.note(ctx.client, "attempt 3");
      const over = Promise.withResolvers<void>();
      gaveUp.push(over.promise);
      try {
        await given.note(ctx.client, `attempt ${ctx.attempt}`);
        void timeout.hang();
        for (;;) {
          await given.note(ctx.client, `attempt ${ctx.attempt}`);
          await turn(); // on SQLite a statement takes no turn, and no timer would ever come
        }
      } catch {
        over.resolve();
      }
    }, { timeout: timeout.duration });
    assert.equal(await receiveMessage(consumer, message()), "parked");
    assert.deepEqual(await again(given, consumer), ["parked"]);
    await Promise.all(gaveUp);
    assert.deepEqual(await again(given, consumer), ["processed"]);
    assert.deepEqual(await given.notes(), ["attempt 3"]);
  },

  "a handler that hangs in a savepoint times out without blocking others": async (given) => {
    using timeout = new ManualTimeout();
    const consumer = billing(given, async (order, ctx) => {
      if (order.order_id === 2) return void await noting(given)(order, ctx);
      await ctx.savepoint(timeout.hang);
    }, { timeout: timeout.duration });
    assert.equal(await receiveMessage(consumer, message()), "parked");
    assert.deepEqual(await again(given, consumer), ["parked"]);
    assert.equal(await receiveMessage(consumer, message({ payload: { order_id: 2 } })), "processed");
    assert.deepEqual(await states(given), ["parked 2", "processed 1"]);
  },

  "a hang at any stage times out, uses an attempt and blocks nothing": async (given) => {
    using timeout = new ManualTimeout();
    const schema = { "~standard": { version: 1, vendor: "test", validate: timeout.hang } } as const;
    const options = { timeout: timeout.duration };
    const hanging: Consumer[] = [
      billing(given, (_, ctx) => void ctx.savepoint(timeout.hang), options),
      billing(given, () => {}, {
        ...options,
        rank: () => 1,
        current: (_, ctx) => ctx.savepoint(timeout.hang),
      }),
      billing(given, () => {}, {
        ...options,
        handlers: { "order.placed": handle(event("order.placed", { schema }), () => {}) },
      }),
    ];
    for (const each of hanging) assert.equal(await receiveMessage(each, message()), "parked");
    assert.equal(await receiveMessage(billing(given, noting(given)), message()), "processed");
    // Each retries the first message.
    for (const each of hanging) assert.deepEqual(await again(given, each), ["parked"]);
    assert.deepEqual(await states(given), ["parked 4", "parked 1", "parked 1", "processed 1"]);
  },

  "simultaneous timeouts use one attempt each and leak no connections": async (given) => {
    using timeout = new ManualTimeout();
    const sent = upTo(given.oneWriter ? 1 : 3).map((order_id) => message({ key: null, payload: { order_id } }));
    let begun = 0;
    const hang = () => ++begun === sent.length ? timeout.hang() : new Promise(() => {});
    const consumer = billing(given, hang, { timeout: timeout.duration });
    const outcomes = await Promise.all(sent.map((one) => receiveMessage(consumer, one)));
    assert.deepEqual(outcomes, sent.map(() => "parked"));
    assert.deepEqual(await states(given), sent.map(() => "parked 1"));
  },

  "whatever a handler throws, its message is never recorded as processed": async (given) => {
    const { proxy, revoke } = Proxy.revocable({}, {});
    revoke();
    for (const thrown of [proxy, undefined, Symbol("gone"), Object.create(null)]) {
      const consumer = billing(given, failing(thrown), { retry: { maxAttempts: 2 } });
      assert.equal(await receiveMessage(consumer, message()), "parked");
      assert.deepEqual(await again(given, consumer), ["dead"]);
    }
  },

  "logs a long delay in minutes, and keeps its seconds as a property": async (given) => {
    const consumer = billing(given, failing(new RetryAfter({ seconds: 2919.7 })));
    assert.equal(await receiveMessage(consumer, message()), "parked");
    assert.equal(given.logs.propertiesOf("will be retried in 49 min").retrySeconds, 2919.7);
  },

  "errors of onDead are logged, and the message stays dead": async (given) => {
    const consumer = billing(given, failing(new PermanentFailure("gone")), {
      onDead: failing(new Error("the pager is out")),
    });
    assert.equal(await receiveMessage(consumer, message()), "dead");
    assert.ok(
      given.logs.lines("error", "consuming").some((line) => line.includes("onDead of consumer billing failed")),
    );
  },

  "stores a redelivered message before its handler runs, so crashes count towards maxLapses": async (given) => {
    const consumer = billing(given, noting(given));
    const stop = new AbortController();
    const interrupted = billing(given, () => (stop.abort(), new Promise(() => {})));
    assert.equal(await receiveMessage(interrupted, message({ redelivered: true }), { signal: stop.signal }), "parked");
    await comeDue(given);
    assert.deepEqual(await states(given), ["parked 0"]);
    const claim = { consumer: "billing", worker: "victim", leaseMs: 60_000, limit: 1, outside: false };
    for (const _ of upTo(6)) {
      const [claimed] = await given.storage.inbox.claim(claim);
      assert.ok(claimed, "Its process died with the claim");
      await lapse(given);
    }
    assert.deepEqual(await retryParked(consumer), ["dead"]);
    assert.deepEqual(await dead(given), ["lapsed 0"]);
    assert.deepEqual(await given.notes(), []);
  },

  "a worker that has lost its claim changes nothing": async (given) => {
    const consumer = billing(given, failing(new Error("no luck")));
    await receiveMessage(consumer, message());
    const claim = { consumer: "billing", leaseMs: 60_000, limit: 1, outside: false, worker: "first" };
    await again(given, billing(given, failing(new Error("again"))));
    const now = BigInt(Date.now() + 3_600_000) * 1000n;
    const [first] = await given.storage.inbox.claim(claim, now);
    const [rival] = await given.storage.inbox.claim({ ...claim, worker: "thief" }, now + 61_000_000n);
    assert.ok(first && rival);
    assert.equal(rival.lapses, 1);
    assert.equal(await given.storage.inbox.settle(first.fence, { kind: "processed" }), false);
    assert.equal(
      await given.storage.transaction((tx) => given.storage.inbox.open(tx, first.fence, HANG_LIMIT_MS)),
      false,
    );
    assert.deepEqual([...await given.storage.inbox.renew([first.fence], 60_000)], []);
    assert.deepEqual([...await given.storage.inbox.renew([rival.fence], 60_000)], [rival.fence.id]);
    assert.equal(await given.storage.inbox.settle(rival.fence, { kind: "processed" }), true);
    assert.equal(await given.storage.inbox.settle(rival.fence, { kind: "processed" }), false, "Once");
  },
};

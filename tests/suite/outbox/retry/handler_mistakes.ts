import assert from "node:assert/strict";
import {
  deliverPending,
  type DeliveryContext,
  lazy,
  NoLongerNeeded,
  NotYet,
  PermanentFailure,
  publish,
  type Receiver,
  receiver,
  RetryAfter,
} from "../../../../mod.ts";
import { inProcessBroker } from "../../../../src/testing/mod.ts";
import { type Cases, type Given, later } from "../given.ts";
import { onOrder, order, OrderPlaced } from "../samples.ts";

type Work = (ctx: DeliveryContext) => unknown;

/** Each way in which a durable receiver's handler is called. */
const KINDS: Record<string, (work: Work) => Receiver> = {
  plain: (work) => onOrder("plain", (_, ctx) => work(ctx)),
  async: (work) => onOrder("async", async (_, ctx) => await work(ctx)),
  lazy: (work) => onOrder("lazy", lazy(() => Promise.resolve((_: unknown, ctx: DeliveryContext) => work(ctx)))),
  eager: (work) => onOrder("eager", (_, ctx) => work(ctx), { eager: true }),
  batch: (work) => receiver(OrderPlaced, "batch", (_, ctx) => work(ctx as never), { batch: {} }),
};

const keys = Object.keys(KINDS);

/** Delivers an order to a receiver of each kind, and asserts that all end alike. */
async function assertEach(given: Given, work: Work, outcome: string, error?: RegExp): Promise<void> {
  const outbox = given.outbox(Object.values(KINDS).map((declare) => declare(work)));
  await given.fire(outbox, order());
  await deliverPending(outbox);
  assert.deepEqual(await given.outcomes(), keys.map((key) => `${key} ${outcome}`));
  if (error) { for (const { lastError } of await given.rows()) assert.match(lastError!, error); }
}

const withCallback = (ctx: DeliveryContext): unknown =>
  Reflect.apply(ctx.transaction, ctx, [() => assert.fail("called")]);
const CALLBACK_ERROR = /takes no callback\. Write const tx = await ctx\.transaction\(\)/;

export const handlerMistakeCases: Cases = {
  "ctx.transaction(callback) fails the attempt": (given) => assertEach(given, withCallback, "failed 1", CALLBACK_ERROR),

  "ctx.transaction(callback) fails the attempt although it is not awaited": (given) =>
    assertEach(given, (ctx) => void withCallback(ctx), "failed 1", CALLBACK_ERROR),

  "a generator fails the attempt": (given) => assertEach(given, function* () {}, "failed 1", /returned a generator/),

  "an async generator fails the attempt": (given) =>
    assertEach(given, async function* () {}, "failed 1", /returned a generator/),

  "an import of the handler without lazy fails the attempt": (given) =>
    assertEach(given, () => ({ [Symbol.toStringTag]: "Module", default() {} }), "failed 1", /import in lazy\(\)/),

  "a control error that middleware returns in place of calling next counts as thrown": async (given) => {
    const aroundDelivery = () => new PermanentFailure("no such tenant") as never;
    const outbox = given.outbox([onOrder("mail", () => {})], { aroundDelivery });
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { dead: 1 });
  },

  "a control error that a broker returns counts as thrown": async (given) => {
    const broker = { ...inProcessBroker(), send: () => Promise.resolve(new PermanentFailure("too large") as never) };
    const outbox = given.outbox([publish(broker, [OrderPlaced])]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { dead: 1 });
  },

  "a returned RetryAfter counts as thrown": (given) =>
    assertEach(given, () => new RetryAfter({ hours: 1 }), "failed 1", /^RetryAfter/),

  "a returned NotYet counts as thrown": (given) =>
    assertEach(given, () => new NotYet(later({ hours: 1 })), "pending 0"),

  "a returned NoLongerNeeded counts as thrown": async (given) => {
    const outbox = given.outbox(Object.values(KINDS).map((declare) => declare(() => new NoLongerNeeded())));
    await given.fire(outbox, order());
    await deliverPending(outbox);
    assert.deepEqual((await given.rows()).map(({ status }) => status), keys.map(() => "cancelled"));
  },

  "a returned PermanentFailure counts as thrown, and rolls the writes back": async (given) => {
    await assertEach(given, async (ctx) => {
      await given.note((await ctx.transaction()).client, "written");
      return new PermanentFailure("no such mailbox");
    }, "dead 1");
    assert.deepEqual(await given.notes(), []);
  },

  ...Object.fromEntries(
    ([
      ["an error", () => new RangeError("a secret"), /^RangeError: a secret/],
      ["a list with an error", () => [1, new RetryAfter({ hours: 1 })], /^RetryAfter/],
      ["a list with a rejected promise", () => [Promise.reject(new RangeError("a secret"))], /^RangeError/],
      ["a failed response", () => new Response("a secret", { status: 500 }), /response with HTTP status 500$/],
      ["{ data, error }", () => ({ data: null, error: { message: "a secret" } }), /returned a failure: a secret$/],
      ["a function", () => () => {}, /returned a function, which nothing calls/],
    ] as const).map(([name, result, error]) => [
      `returning ${name} fails the attempt, and rolls the writes back`,
      async (given: Given) => {
        const work: Work = async (ctx) => (await given.note((await ctx.transaction()).client, "written"), result());
        await assertEach(given, work, "failed 1", error);
        assert.deepEqual(await given.notes(), []);
        assert.doesNotMatch(given.logs.everything, /a secret/);
      },
    ]),
  ),

  "a returned list of promises is awaited": async (given) => {
    const write = async (ctx: DeliveryContext) => await given.note((await ctx.transaction()).client, "written");
    await assertEach(given, (ctx) => [write(ctx).then(() => write(ctx))], "succeeded 1");
    assert.equal((await given.notes()).length, 2 * keys.length);
  },

  "other returned values are successes, without a warning": async (given) => {
    const unreadable = new Proxy({}, { getPrototypeOf: () => assert.fail("unreadable") });
    const values = [null, false, "text", [1], new Map().keys(), { id: 1, error: "data" }, unreadable, new Response(), [{
      status: "rejected",
      reason: "out of stock",
    }]];
    const outbox = given.outbox(values.map((value, index) => onOrder(`returns ${index}`, () => value)));
    await given.fire(outbox, order());
    assert.deepEqual([await deliverPending(outbox), given.logs.problems()], [{ succeeded: values.length }, []]);
  },

  "an inline receiver's mistake rolls the fire back": async (given) => {
    const mistakes: [Work, RegExp][] = [
      [withCallback, CALLBACK_ERROR],
      [function* () {}, /returned a generator/],
      [() => new PermanentFailure("vetoed"), /^PermanentFailure: vetoed/],
      [() => [Promise.resolve({ error: "vetoed" })], /returned a failure: vetoed/],
    ];
    for (const [work, error] of mistakes) {
      const outbox = given.outbox([onOrder("inline", (_, ctx) => work(ctx), { mode: "inline" })]);
      await assert.rejects(given.fire(outbox, order()), error);
    }
    await given.nothing();
  },

  "an inline receiver may return NoLongerNeeded": async (given) => {
    await given.fire(given.outbox([onOrder("inline", () => new NoLongerNeeded(), { mode: "inline" })]), order());
    assert.deepEqual([(await given.events()).length, given.logs.problems()], [1, []]);
  },

  "an on-commit receiver's mistake is logged": async (given) => {
    await given.fire(given.outbox([onOrder("cache", function* () {}, { mode: "on-commit" })]), order());
    assert.match(given.logs.problems().join("\n"), /^[^\n]*cache[^\n]*TypeError[^\n]*$/);
  },
};

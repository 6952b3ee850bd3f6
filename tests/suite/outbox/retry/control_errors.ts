import assert from "node:assert/strict";
import {
  deliverOne,
  deliverPending,
  type DeliveryFailure,
  type Duration,
  NotYet,
  type Outbox,
  PermanentFailure,
  type ReceiverOptions,
  RetryAfter,
} from "../../../../mod.ts";
import { drainOutbox } from "../../../../src/passes/drain_outbox.ts";
import { drawn } from "../clocked.ts";
import { type Cases, type Given, later, rejection, upTo } from "../given.ts";
import { failing, onOrder, order } from "../samples.ts";

const asked = (wait: Duration, reason = "busy") => new RetryAfter(wait, { reason });

/** How long the row waits from this moment on, in milliseconds. */
async function waitAt(given: Given, outbox: Outbox, now: Date, random = 0.5): Promise<number> {
  await drawn(random, () => deliverPending(outbox, { now }));
  return Number((await given.row()).availableAt) / 1000 - now.getTime();
}

/** Invalid constructions and the errors they cause, by title. */
const misbuilt: Record<string, [build: () => unknown, error: RegExp]> = {
  "a negative wait": [() => asked({ seconds: -1 }), /^RangeError: .*negative wait/],
  "a wait that is NaN": [() => asked({ seconds: Number("soon") }), /^TypeError: .*finite number/],
  "a bare number": [() => asked(120 as never), /^TypeError: .*the bare number 120/],
  "a deferral by nothing": [
    () => new RetryAfter({ seconds: 0 }, { counts: false }),
    /^RangeError: Cannot defer by zero/,
  ],
  "an unknown thing to pause": [
    () => new RetryAfter({ seconds: 1 }, { pauses: "receiver" as never }),
    /^TypeError: .*must be true, false or "target"/,
  ],
  "a past time": [() => new NotYet(new Date(Date.now() - 1000)), /^RangeError: .*in the future/],
  "a time without a zone": [() => new NotYet("2999-01-01T00:00:00" as never), /^TypeError: .*until of NotYet/],
};

/** The total backoff in seconds when every attempt fails, with `Math.random` fixed. */
async function budget(given: Given, options: ReceiverOptions, random: number): Promise<number> {
  const outbox = given.outbox([failing("mail", options)], { settings: { backoff: {} } });
  await given.fire(outbox, order());
  let sum = 0;
  let now = later({ minutes: 1 });
  for (const attempt of upTo(options.maxAttempts! - 1)) {
    const wait = await waitAt(given, outbox, now, random);
    assert.deepEqual(await given.outcomes(), [`mail failed ${attempt}`]);
    sum += wait / 1000;
    now = new Date(now.getTime() + Math.ceil(wait));
  }
  assert.deepEqual(await deliverPending(outbox, { now }), { dead: 1 });
  return sum;
}

const almostOne = 1 - 2 ** -30;

export const thrownCases: Cases = {
  "a permanent failure counts its attempt and is dead immediately": async (given) => {
    const told: DeliveryFailure[] = [];
    const onFailure = (failure: DeliveryFailure) => told.push(failure);
    const outbox = given.outbox([failing("partner", { onFailure }, new PermanentFailure("410 Gone"))]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { dead: 1 });
    const row = await given.row();
    assert.deepEqual([row.status, row.attempts, row.lastError], ["dead", 1, "PermanentFailure: 410 Gone"]);
    assert.notEqual(row.completedAt, null);
    assert.deepEqual(told.map(({ attempt, status, error }) => [attempt, status, error]), [[1, "dead", row.lastError]]);
    assert.deepEqual(given.logs.problems(), [
      `error: receiver partner failed to handle event orders.placed on attempt 1 of 20 (PermanentFailure); ` +
      `delivery ${row.id} is dead and will not be retried`,
    ]);
    assert.deepEqual(await drainOutbox(outbox, { now: later({ hours: 100 }) }), {});
  },

  "only the error's class makes it permanent, not its name or message": async (
    given,
  ) => {
    const outbox = given.outbox([
      failing("says", {}, new Error("410 Gone: retry after 5 seconds")),
      failing("named", {}, Object.assign(new Error("no"), { name: "PermanentFailure" })),
      failing("caused", {}, new Error("no", { cause: new PermanentFailure("410") })),
      failing("asks", {}, Object.assign(new Error("busy"), { name: "RetryAfter", waitMs: 5, counts: false })),
      failing("later", {}, Object.assign(new Error("early"), { name: "NotYet", until: 9_999_999_999_999_999n })),
    ]);
    await given.fire(outbox, order());
    const now = later({ minutes: 1 });
    assert.deepEqual(await deliverPending(outbox, { now }), { failed: 5 });
    for (const { attempts, availableAt } of await given.rows()) {
      assert.deepEqual([attempts, Number(availableAt) / 1000 - now.getTime()], [1, 300_000]);
    }
  },

  "a permanent failure undoes what was written in the receiver's transaction": async (given) => {
    const outbox = given.outbox([
      onOrder("partner", async (_, ctx) => {
        await given.note((await ctx.transaction()).client, "undone");
        throw new PermanentFailure("410 Gone");
      }),
    ]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { dead: 1 });
    assert.deepEqual([await given.outcomes(), await given.notes()], [["partner dead 1"], []]);
  },

  "eager attempts and deliverOne honour control errors": async (given) => {
    const outbox = given.outbox([
      failing("eager", { eager: true }, new PermanentFailure("410 Gone")),
      failing("one", {}, new PermanentFailure("410 Gone")),
    ]);
    await given.fire(outbox, order());
    assert.deepEqual(await given.outcomes(), ["eager dead 1", "one pending 0"]);
    assert.equal(await deliverOne(outbox, (await given.row("one")).id), "dead");
  },

  "RetryAfter uses the exact delay, ignoring backoff and jitter": async (given) => {
    const outbox = given.outbox([failing("partner", {}, asked({ seconds: 120 }))]);
    await given.fire(outbox, order());
    for (const [i, random] of [0, 0.5, 0.999].entries()) {
      assert.equal(await waitAt(given, outbox, later({ hours: i + 1 }), random), 120_000);
    }
    assert.deepEqual(await given.outcomes(), ["partner failed 3"]);
    assert.equal((await given.row()).lastError, "RetryAfter: busy");
  },

  "a requested retry is claimed only after its delay": async (given) => {
    let runs = 0;
    const outbox = given.outbox([
      onOrder("partner", () => {
        if (++runs === 1) throw asked({ seconds: 120 });
      }),
    ]);
    await given.fire(outbox, order());
    const now = later({ minutes: 1 });
    await deliverPending(outbox, { now });
    const after = (ms: number) => ({ now: new Date(now.getTime() + ms) });
    assert.deepEqual(await deliverPending(outbox, after(119_999)), {});
    assert.deepEqual(await deliverPending(outbox, after(120_000)), { succeeded: 1 });
  },

  "RetryAfter in a transaction rolls back and keeps its delay": async (given) => {
    const outbox = given.outbox([
      onOrder("partner", async (_, ctx) => {
        await given.note((await ctx.transaction()).client, "undone");
        throw asked({ seconds: 90 });
      }),
    ]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { failed: 1 });
    given.assertNow((await given.row()).availableAt, 90_000);
    assert.deepEqual([await given.outcomes(), await given.notes()], [["partner failed 1"], []]);
  },

  "a requested retry spends an attempt, and on the last one the row is dead": async (given) => {
    const told: string[] = [];
    const options = { maxAttempts: 2, onFailure: ({ status }: DeliveryFailure) => told.push(status) };
    const outbox = given.outbox([failing("partner", options, asked({ seconds: 0 }))]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox, { now: later({ minutes: 1 }) }), { failed: 1, dead: 1 });
    assert.deepEqual(await given.outcomes(), ["partner dead 2"]);
    assert.deepEqual(told, ["failed", "dead"]);
  },

  "a rate-limited receiver can have a higher attempt limit": async (given) => {
    const outbox = given.outbox([failing("partner", { maxAttempts: 30 }, asked({ seconds: 0 }))]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox, { now: later({ minutes: 1 }) }), { failed: 29, dead: 1 });
  },

  "caps the delay at a day and warns with both values": async (given) => {
    const outbox = given.outbox([failing("partner", {}, asked({ days: 2 }))]);
    await given.fire(outbox, order());
    assert.equal(await waitAt(given, outbox, later({ minutes: 1 })), 86_400_000);
    const { id } = await given.row();
    assert.deepEqual(given.logs.lines("warning"), [
      `receiver partner asked to retry delivery ${id} after 2 d; capped at maxRetryAfter, 1 d`,
      `receiver partner failed to handle event orders.placed on attempt 1 of 20 (RetryAfter); ` +
      `delivery ${id} will be retried in 1 d`,
    ]);
    const { asked: askedSeconds, most } = given.logs.propertiesOf("capped at");
    assert.deepEqual([askedSeconds, most], [172_800, 86_400]);
  },

  "logs a long delay in minutes, and keeps its seconds as a property": async (given) => {
    const outbox = given.outbox([failing("partner", {}, asked({ seconds: 2919.7 }))]);
    await given.fire(outbox, order());
    await deliverPending(outbox);
    assert.equal(given.logs.propertiesOf("will be retried in 49 min").retrySeconds, 2919.7);
  },

  "accepts exactly the maximum delay without a warning": async (given) => {
    const outbox = given.outbox([failing("partner", {}, asked({ hours: 24 }))]);
    await given.fire(outbox, order());
    assert.equal(await waitAt(given, outbox, later({ minutes: 1 })), 86_400_000);
    assert.equal(given.logs.lines("warning").length, 1);
  },

  "the maximum delay is independent of the backoff cap": async (given) => {
    const settings = { maxRetryAfter: { hours: 2 }, backoff: { base: { seconds: 1 }, cap: { seconds: 1 } } };
    const outbox = given.outbox([
      failing("partner", {}, asked({ hours: 1 })),
      failing("other", {}, asked({ hours: 3 })),
    ], {
      settings,
    });
    await given.fire(outbox, order());
    const now = later({ minutes: 1 });
    await deliverPending(outbox, { now });
    const waits = (await given.rows()).map(({ availableAt }) => Number(availableAt) / 1000 - now.getTime());
    assert.deepEqual(waits, [3_600_000, 7_200_000]);
    assert.match(given.logs.lines("warning").join("\n"), /receiver other asked .* after 3 h; capped at .* 2 h/);
  },

  ...Object.fromEntries(
    Object.entries(misbuilt).map(([title, [build, error]]): [string, (given: Given) => Promise<void>] => [
      `${title} is refused when it is built, and is an ordinary failure that counts`,
      async (given) => {
        const told: DeliveryFailure[] = [];
        const onFailure = (failure: DeliveryFailure) => told.push(failure);
        const outbox = given.outbox([
          onOrder("mail", () => {
            throw build();
          }, { giveUpAfter: { days: 2 }, onFailure }),
        ]);
        await given.fire(outbox, order(1), order(2));
        const now = later({ minutes: 1 });
        assert.deepEqual(await deliverPending(outbox, { now }), { failed: 2 });
        for (const row of await given.rows()) {
          assert.deepEqual([row.status, row.attempts, row.dueAt], ["failed", 1, null]);
          assert.match(row.lastError!, error);
          assert.equal(Number(row.availableAt) / 1000 - now.getTime(), 300_000);
        }
        assert.equal(told.length, 2);
      },
    ]),
  ),

  "a control error from an inline receiver vetoes the change": async (given) => {
    const errors = [new PermanentFailure("no"), asked({ seconds: 1 }), new NotYet(later({ hours: 1 }))];
    for (const error of errors) {
      const outbox = given.outbox([failing("veto", { mode: "inline" }, error), onOrder("stock")]);
      assert.equal(await rejection(given.fire(outbox, order())), error);
      await given.nothing();
    }
  },

  "a control error from an on-commit receiver is logged": async (given) => {
    const errors = {
      PermanentFailure: new PermanentFailure("no"),
      RetryAfter: asked({ days: 9 }),
      NotYet: new NotYet(later({ hours: 1 })),
    };
    for (const [name, error] of Object.entries(errors)) {
      await given.fire(given.outbox([failing("notify", { mode: "on-commit" }, error)]), order());
      const lines = given.logs.lines("error");
      assert.equal(
        lines.at(-1),
        `on-commit receiver notify failed to handle event orders.placed (${name}); it will not be retried`,
      );
    }
    assert.equal(given.logs.lines("error").length, 3);
    assert.deepEqual([(await given.events()).length, await given.rows(), given.logs.lines("warning")], [3, [], []]);
  },

  "base 120 s, cap 1800 s and ten attempts last three hours at most": async (given) => {
    const options = { backoff: { base: { seconds: 120 }, cap: { seconds: 1800 } }, maxAttempts: 10 };
    assert.ok(Math.abs(await budget(given, options, almostOne) - 10_800) < 0.1);
  },

  "base 120 s, cap 1800 s and ten attempts last 90 minutes on average": async (given) => {
    const options = { backoff: { base: { seconds: 120 }, cap: { seconds: 1800 } }, maxAttempts: 10 };
    assert.equal(await budget(given, options, 0.5), 5400);
  },

  "eight attempts with default backoff last at most 254 seconds": async (given) => {
    assert.ok(Math.abs(await budget(given, { maxAttempts: 8 }, almostOne) - 254) < 0.1);
  },

  "the first retry can come at once": async (given) => {
    const outbox = given.outbox([failing("mail", { maxAttempts: 8 })]);
    await given.fire(outbox, order());
    const counts = await drawn(0, () => deliverPending(outbox, { now: later({ minutes: 1 }) }));
    assert.deepEqual(counts, { failed: 7, dead: 1 });
  },
};

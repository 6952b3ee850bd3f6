import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createClient } from "@libsql/client";
import { z } from "zod";
import {
  consumer,
  type ConsumerContext,
  type ConsumerOptions,
  createOutbox,
  event,
  handle,
  type IncomingMessage,
  PermanentFailure,
  receiveMessage,
  replayMessages,
  retryParked,
  showMessage,
} from "@owed/outbox";
import { libsqlStorage } from "@owed/outbox/libsql";
import { recordLogs } from "../../suite/outbox/logs.ts";

const THIRD = "33.3333333333333333";
const ROUNDED = Number(THIRD);
const ID = "9007199254740993";

function raw(body: string, headers: Record<string, string> = {}): IncomingMessage {
  return { topic: "rated", id: "1", key: null, headers, body: new TextEncoder().encode(body) };
}
const own = (json: string) => raw(`{"payload":${json}}`);
const typed = (type: string, data: string, headers = {}) =>
  raw(data, { "ce-specversion": "1.0", "ce-id": "1", "content-type": type, ...headers });

interface Options extends Partial<ConsumerOptions> {
  readonly read?: (ctx: ConsumerContext) => unknown;
}

/** Returns what a handler gets, after checking that a replay agrees. Rejects if the message is dead or refused. */
async function received(message: IncomingMessage, declaration: object = {}, { read, ...options }: Options = {}) {
  await using outbox = createOutbox({ storage: libsqlStorage(createClient({ url: ":memory:" })), receivers: [] });
  const seen: unknown[] = [];
  let death = "";
  const rated = handle(event("rated", declaration), (payload, ctx) => {
    if (seen.push(read ? read(ctx) : payload) === 1) throw new PermanentFailure("replay it");
  });
  const stats = consumer("stats", {
    outbox,
    handlers: { rated },
    onDead: ({ reason, error }) => death = `${reason}: ${error}`,
    ...options,
  });
  if (await receiveMessage(stats, message) === "parked") {
    throw new Error(`refused: ${(await showMessage(outbox, "1"))[0]!.lastError}`);
  }
  if (seen.length === 0) throw new Error(death);
  await replayMessages(outbox, { consumers: ["stats"] });
  assert.deepEqual(await retryParked(stats), ["processed"]);
  assert.deepEqual(seen[1], seen[0]);
  return seen[0];
}

describe("a long decimal", () => {
  const pair = `{"score":${THIRD},"price":${THIRD}}`;
  const mixed = z.object({ score: z.coerce.number(), price: z.string() });
  const expected = { score: ROUNDED, price: THIRD };
  const REFUSED = /refused: .* more digits than JavaScript holds.*send it as text/;

  it("keeps its digits or is refused, in every format", async () => {
    const formats = [
      own(THIRD),
      raw(`{"specversion":"1.0","data":${THIRD}}`),
      raw(`{"specversion":"1.0","data_base64":"${btoa(THIRD)}"}`),
      raw(`{"type":"rated","data":${THIRD}}`),
      typed("application/json", THIRD),
    ];
    for (const message of formats) {
      await assert.rejects(received(message), REFUSED);
      await assert.rejects(received(message, { schema: z.number() }), REFUSED);
      for (const schema of [z.coerce.string(), z.number().or(z.string()), z.unknown(), z.string().catch("")]) {
        assert.equal(await received(message, { schema }), THIRD);
      }
    }
  });

  it("is text without a schema if the consumer sets exactDecimals", async () => {
    assert.equal(await received(own(THIRD), {}, { exactDecimals: true }), THIRD);
    for (const schema of [z.number(), z.number().catch(0)]) {
      await assert.rejects(received(own(THIRD), { schema }, { exactDecimals: true }), REFUSED);
    }
    await assert.rejects(received(own("1"), {}, { exactDecimals: "no" as never }), /must be true or false/);
  });

  it("is rounded only by a schema that asks for it", async () => {
    assert.deepEqual(await received(own(`[${pair},${pair}]`), { schema: z.array(mixed) }), [expected, expected]);
  });

  it("is refused where a schema or an upgrade accepts text but mistakes it", async () => {
    for (const score of [z.number().catch(0), z.number().optional().catch(undefined)]) {
      await assert.rejects(received(own(pair), { schema: mixed.extend({ score }) }), REFUSED);
    }
    for (const schema of [z.coerce.number(), z.unknown()]) {
      await assert.rejects(received(own(THIRD), { version: 2, upgrade: (a: number) => 10 + a, schema }), REFUSED);
    }
  });

  it("stays exact for a schema that computes a number from its digits", async () => {
    const schema = z.coerce.string().transform((text) => parseInt(text));
    assert.equal(await received(own("0.99999999999999999999"), { schema }), 0);
  });

  it("is text in a custom decoder, unless the schema mistakes that", async () => {
    const options: Options = { decode: ({ body }, { parseJson }) => ({ payload: parseJson(body) }) };
    assert.equal(await received(raw(THIRD), {}, options), THIRD);
    assert.deepEqual(await received(raw(pair), { schema: mixed }, options), expected);
    await assert.rejects(received(raw(THIRD), { schema: z.number().catch(0) }, options), REFUSED);
  });

  it("does not affect the payload if it is the message's key", async () => {
    assert.equal(await received(raw(`{"aggregate_id":${THIRD},"payload":1}`), {}, { read: (ctx) => ctx.key }), THIRD);
  });
});

it("a large integer is text, which a number's schema refuses", async () => {
  assert.deepEqual(await received(own(`[0.1,0.10000000000000001,${ID}]`)), [0.1, 0.1, ID]);
  await assert.rejects(received(own(`[1,${ID}]`), { schema: z.array(z.number()) }), /refused: .* at \[1\] must be/);
  await assert.rejects(received(own(ID), { schema: z.number().catch(0) }), /refused: .* more digits/);
});

describe("JSON under another content type", () => {
  const json = `{"name":"Zoë","score":${THIRD},"id":${ID}}`;
  const schema = z.object({ name: z.string(), score: z.coerce.number(), id: z.coerce.bigint() });

  it("is parsed for a schema that rejects the text or bytes", async () => {
    const types = [
      "text/plain",
      "text/plain;charset=ISO-8859-1",
      "application/octet-stream; charset=binary",
      "application/x-www-form-urlencoded",
      "application/cloudevents+json",
    ];
    for (const type of types) {
      assert.deepEqual(await received(typed(type, json), { schema }), { name: "Zoë", score: ROUNDED, id: BigInt(ID) });
    }
    assert.equal(await received(typed("text/plain", "null"), { schema: z.null() }, { exactDecimals: true }), null);
  });

  it("is otherwise left as it was sent", async () => {
    assert.equal(await received(typed("text/plain", json)), json);
    assert.equal(await received(typed("text/plain", '"1.10"'), { schema: z.string() }), '"1.10"');
    assert.deepEqual(await received(typed("image/png", "1"), { schema: z.instanceof(Uint8Array) }), Uint8Array.of(49));
  });

  it("is refused if it is invalid or too deep", async () => {
    await assert.rejects(received(typed("text/plain", "{}"), { schema }), /refused: .* at name must be string/);
    await assert.rejects(received(typed("text/plain", "{"), { schema }), /refused: .* must be object/);
    const deep = typed("text/plain", "[".repeat(500) + "]".repeat(500));
    await assert.rejects(received(deep, { schema: z.array(z.unknown()) }), /refused/);
  });
});

it("handles a message whose time is not ISO 8601, and warns once", async () => {
  for (const occurred_at of ["March 4, 2026, 12:00:00 PM", "03/04/2026", 1772625600]) {
    const logs = await recordLogs();
    const message = raw(JSON.stringify({ occurred_at, payload: 1 }));
    assert.deepEqual(await received(message, {}, { read: (ctx) => [ctx.occurredAt] }), [undefined]);
    assert.equal(logs.lines("warning").filter((line) => /cannot read the time .* ISO 8601/.test(line)).length, 1);
  }
});

it("a rounded key header stops only a consumer that uses the key", async () => {
  const rounded = (name: string) => typed("application/json", "1", { [`owed-inexact-${name}`]: "about 9e+18" });
  for (const message of [rounded("key"), rounded("cloudevents:subject")]) {
    assert.equal(await received(message), 1);
    await assert.rejects(received(message, {}, { rank: () => 1 }), /unparseable: .*send it as a string/);
    await assert.rejects(received(message, {}, { read: (ctx) => ctx.key }), /permanent: .*send it as a string/);
  }
  await assert.rejects(received(rounded("cloudevents:id")), /unparseable: .*send it as a string/);
});

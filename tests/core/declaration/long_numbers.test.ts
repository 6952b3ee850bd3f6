// How a declaration gets the long numbers of a payload from SQL. tests/postgres/firing/from_sql fires them for real.
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as v from "valibot";
import { z } from "zod";
import { event } from "../../../mod.ts";
import { decodePayload, markSqlNumbers } from "../../../src/declaration/stored_payload.ts";

/** What Postgres computes for `100 / 1.19`. */
const NET = "84.0336134453781513";
const ID = "1234567890123456789";
/** Integers that `jsonb` could have made from floats. */
const [ROUND_ID, MOLE] = ["1234567890123456800", "602000000000000000000000"];
const REFUSED = { name: "PayloadUndecodable", message: /^[^8]*more digits than JavaScript holds.*send it as text/ };

async function read(json: string, declaration: object): Promise<unknown> {
  return await decodePayload(event("paid", declaration), markSqlNumbers(json), 1);
}

class Amount {
  readonly value: unknown;

  constructor(value: unknown) {
    this.value = value;
  }
}

describe("a long decimal from SQL", () => {
  const refusing: Record<string, unknown> = {
    "no schema": undefined,
    "z.any()": z.any(),
    "z.json()": z.json(),
    "z.number()": z.number().max(100).nullable(),
    "v.number()": v.number(),
    "a union": z.union([z.string(), z.number()]),
    "a union of Valibot": v.union([v.string(), v.number()]),
    "an asynchronous schema": z.any().refine(() => Promise.resolve(true)),
    "a fallback for text": z.number().catch(0),
    "a transform that adds to it": z.any().transform((net) => `${net + 5} EUR`),
  };
  for (const [name, schema] of Object.entries(refusing)) {
    it(`is refused with ${name}`, () => assert.rejects(read(NET, { schema }), REFUSED));

    if (!(schema instanceof z.ZodType)) continue;
    it(`is refused with ${name}, beside a field that needs text`, async () => {
      const lines = z.array(z.object({ exact: z.string(), loose: schema }));
      await assert.rejects(read(`[${Array(40).fill(`{"exact":${NET},"loose":${NET}}`)}]`, { schema: lines }), REFUSED);
    });
  }

  const accepting: Record<string, [schema: unknown, expected: unknown]> = {
    "z.string()": [z.string(), NET],
    "z.coerce.string()": [z.coerce.string(), NET],
    "a transform that reads both alike": [z.any().transform((net) => new Amount(String(net))), new Amount(NET)],
    "z.coerce.number(), which rounds it": [z.coerce.number(), Number(NET)],
  };
  for (const [name, [schema, expected]] of Object.entries(accepting)) {
    it(`is accepted with ${name}`, async () => assert.deepEqual(await read(NET, { schema }), expected));
  }

  it("is refused with advice in a union of objects", async () => {
    const schema = z.union([z.object({ mean: z.number() }), z.null()]);
    await assert.rejects(read(`{"mean":${NET}}`, { schema }), REFUSED);
  });

  it("is refused with z.number() if the nearest number would lose cents or units", async () => {
    for (const amount of ["1234567890123456.78", "9007199254740993.0", "1e400"]) {
      await assert.rejects(read(amount, { schema: z.number() }), REFUSED);
    }
  });

  it("is accepted beside a default that differs each time", async () => {
    let serial = 0;
    const schema = z.object({ net: z.coerce.string(), serial: z.number().default(() => ++serial) });
    assert.deepEqual(await read(`{"net":${NET}}`, { schema }), { net: NET, serial: 1 });
  });

  it("is refused if an upgrade would concatenate it", async () => {
    const declaration = { version: 2, upgrade: (net: number) => net + 5, schema: z.coerce.string() };
    await assert.rejects(read(NET, declaration), REFUSED);
  });

  it("is ignored if the schema drops it", async () => {
    assert.deepEqual(await read(`{"n":1,"unused":${NET}}`, { schema: z.object({ n: z.number() }) }), { n: 1 });
  });
});

describe("a large integer from SQL", () => {
  it("is text in a frozen payload, even if it could be a float", async () => {
    for (const schema of [undefined, z.any()]) {
      const payload = await read(`[${ID},${ROUND_ID},${MOLE},7]`, { schema });
      assert.deepEqual(payload, [ID, ROUND_ID, MOLE, 7]);
      assert.ok(Object.isFrozen(payload));
    }
  });

  it("is refused by a schema that needs a number", async () => {
    for (const integer of [ID, ROUND_ID, MOLE]) {
      await assert.rejects(read(integer, { schema: z.number() }), REFUSED);
    }
  });

  it("is refused if it would become a fallback, or be concatenated", async () => {
    const fallbacks = [z.number().catch(0), z.number().catch(0).transform(String), v.fallback(v.number(), 0)];
    for (const schema of fallbacks) await assert.rejects(read(ID, { schema }), REFUSED);
    await assert.rejects(read(ID, { version: 2, upgrade: (wei: number) => wei + 5 }), REFUSED);
  });

  it("may be text or a number beside an average", async () => {
    const schema = z.object({ id: z.number().or(z.string().transform(BigInt)), mean: z.coerce.number() });
    assert.deepEqual(await read(`{"id":${ID},"mean":${NET}}`, { schema }), { id: BigInt(ID), mean: Number(NET) });
  });

  it("keeps its digits in a schema that reads its text", async () => {
    const bigints = [z.coerce.bigint(), z.coerce.bigint().catch(0n), z.number().or(z.string().transform(BigInt))];
    for (const id of [ID, ROUND_ID]) {
      for (const schema of bigints) assert.equal(await read(id, { schema }), BigInt(id));
      assert.equal(await read(id, { schema: z.string().transform((id) => `#${id}`).catch("") }), `#${id}`);
    }
  });
});

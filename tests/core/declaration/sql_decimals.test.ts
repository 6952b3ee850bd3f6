// How a schema gets the long decimals of a payload from SQL. tests/postgres/firing/from_sql fires them for real.
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as v from "valibot";
import { z } from "zod";
import { event } from "../../../mod.ts";
import { decodePayload, markSqlNumbers } from "../../../src/declaration/stored_payload.ts";

/** What Postgres computes for `100 / 1.19`. */
const NET = "84.0336134453781513";
const ROUNDED = Number(NET);
const ID = "1234567890123456789";
/** Integers that `jsonb` could have made from floats. */
const [ROUND_ID, MOLE] = ["1234567890123456800", "602000000000000000000000"];

async function read(json: string, declaration: object): Promise<{ payload: unknown; isRounded: boolean }> {
  let isRounded = false;
  const payload = await decodePayload(event("paid", declaration), markSqlNumbers(json), 1, () => isRounded = true);
  return { payload, isRounded };
}

class Amount {
  readonly value: unknown;

  constructor(value: unknown) {
    this.value = value;
  }
}

describe("a long decimal from SQL", () => {
  const numbers: Record<string, [schema: unknown, expected: unknown]> = {
    "no schema": [undefined, ROUNDED],
    "z.any()": [z.any(), ROUNDED],
    "z.unknown()": [z.unknown(), ROUNDED],
    "z.json()": [z.json(), ROUNDED],
    "z.number()": [z.number(), ROUNDED],
    "a union": [z.union([z.string(), z.number()]), ROUNDED],
    "a union of Valibot": [v.union([v.string(), v.number()]), ROUNDED],
    "an asynchronous schema": [z.any().refine(() => Promise.resolve(true)), ROUNDED],
    "a union that rounds a number to text": [z.union([z.number().transform((n) => n.toFixed(2)), z.string()]), "84.03"],
    "a fallback for text": [z.number().catch(0), ROUNDED],
    "a transform to text": [z.any().transform((net) => `${net + 5} EUR`), `${ROUNDED + 5} EUR`],
    "a transform to a class": [z.any().transform((net) => new Amount(net)), new Amount(ROUNDED)],
    "a transform that ignores the digits": [z.any().transform((net) => typeof net), "number"],
  };
  for (const [name, [schema, expected]] of Object.entries(numbers)) {
    it(`is a number, and reported as rounded, with ${name}`, async () => {
      assert.deepEqual(await read(NET, { schema }), { payload: expected, isRounded: true });
    });
  }

  const texts: Record<string, [schema: unknown, expected: unknown]> = {
    "z.string()": [z.string(), NET],
    "z.coerce.string()": [z.coerce.string(), NET],
    "a fallback for numbers": [z.string().catch(""), NET],
    "a transform that reads both alike": [z.any().transform((net) => new Amount(String(net))), new Amount(NET)],
  };
  for (const [name, [schema, expected]] of Object.entries(texts)) {
    it(`keeps its digits with ${name}`, async () => {
      assert.deepEqual(await read(NET, { schema }), { payload: expected, isRounded: false });
    });
  }

  for (const [name, [loose, number]] of Object.entries(numbers)) {
    if (!(loose instanceof z.ZodType)) continue;
    it(`is a number with ${name}, beside one that keeps its digits`, async () => {
      for (const [exact, text] of Object.values(texts)) {
        const schema = z.object({ exact: exact as z.ZodType, loose });
        const { payload } = await read(`{"exact":${NET},"loose":${NET}}`, { schema });
        assert.deepEqual(payload, { exact: text, loose: number });
      }
    });
  }

  it("is a number in a loose row, beside unions that need text and do not say where", async () => {
    const row = (value: unknown) => Object.fromEntries(Array.from({ length: 100 }, (_, n) => [`c${n}`, value]));
    const payload = (text: unknown, loose: unknown) => ({
      row: row(loose),
      lines: Array(100).fill({ price: text, rate: loose }),
    });
    const line = z.union([z.object({ free: z.literal(true) }), z.object({ price: z.string(), rate: z.any() })]);
    const schema = z.object({ row: z.record(z.string(), z.any()), lines: z.array(line) });
    const json = JSON.stringify(payload(NET, NET)).replaceAll(`"${NET}"`, NET);
    assert.deepEqual((await read(json, { schema })).payload, payload(NET, ROUNDED));
  });

  it("is read on its own in each position of a tuple", async () => {
    const schema = z.tuple([z.string(), z.any(), z.number()]);
    assert.deepEqual((await read(`[${NET},${NET},${NET}]`, { schema })).payload, [NET, ROUNDED, ROUNDED]);
  });

  it("selects the branch of a union that takes a number, and nothing of the other", async () => {
    const schema = z.union([
      z.object({ net: z.string(), isText: z.boolean().default(true) }),
      z.object({ net: z.number() }),
    ]);
    assert.deepEqual((await read(`{"net":${NET}}`, { schema })).payload, { net: ROUNDED });
  });

  it("is a number in an upgrade, beside a field that needs text", async () => {
    const upgrade = ({ net }: { net: number }) => ({ net, gross: net + 5, label: `${net + 5} EUR`, exact: net });
    const schema = z.object({ net: z.any(), gross: z.any(), label: z.string(), exact: z.string() });
    const { payload } = await read(`{"net":${NET}}`, { version: 2, upgrade, schema });
    assert.deepEqual(payload, { net: ROUNDED, gross: ROUNDED + 5, label: `${ROUNDED + 5} EUR`, exact: NET });
  });

  it("is a number if it is too small for one, and text if it is too large", async () => {
    const huge = `1${"0".repeat(400)}.5`;
    assert.deepEqual((await read(`[0.${"0".repeat(400)}1,${huge}]`, { schema: z.any() })).payload, [0, huge]);
  });

  it("does not change how the integers beside it are read", async () => {
    const schema = z.object({ row: z.any(), float: z.number(), caught: z.number().catch(0), wei: z.coerce.bigint() });
    const json = `{"row":[${ID},${ID}.0,${ROUND_ID},${MOLE},${NET}],"float":${MOLE},"caught":${MOLE},"wei":${MOLE}}`;
    assert.deepEqual((await read(json, { schema })).payload, {
      row: [ID, `${ID}.0`, ROUND_ID, MOLE, ROUNDED],
      float: 6.02e23,
      caught: 6.02e23,
      wei: BigInt(MOLE),
    });
  });

  it("is in a frozen payload", async () => {
    const { payload } = await read(`{"rows":[{"net":${NET}}]}`, { schema: z.any() });
    const { rows } = payload as { rows: object[] };
    assert.ok([payload, rows, rows[0]].every(Object.isFrozen));
  });

  it("is not reported if the schema drops it", async () => {
    const schema = z.object({ n: z.number() });
    assert.deepEqual(await read(`{"n":1,"unused":${NET}}`, { schema }), { payload: { n: 1 }, isRounded: false });
  });
});

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createClient } from "@libsql/client";
import * as v from "valibot";
import { z } from "zod";
import { z as z3 } from "zod/v3";
import { consumer, deliverPending, event, fire, handle, receiveMessage, receiver } from "../../../mod.ts";
import type { Json } from "../../../src/declaration/json.ts";
import type { StandardSchema } from "../../../src/declaration/schema.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { testOutbox } from "../../../src/testing/mod.ts";

/** Asserts how the error ends in a fire, in the delivery of an event that had no schema, and in a consumer. */
async function assertFailsEverywhere(schema: StandardSchema, payload: Json, ending: string): Promise<Error> {
  await using cleanup = new AsyncDisposableStack();
  const client = cleanup.adopt(createClient({ url: ":memory:" }), (client) => client.close());
  const storage = libsqlStorage(client);
  const Unchecked = event<Json>("user.changed");
  const Checked = event("user.changed", { schema: schema as StandardSchema<Json>, private: ["health"] });
  const before = cleanup.use(testOutbox({ storage, receivers: [receiver(Unchecked, "project", () => {})] }));
  const outbox = cleanup.use(testOutbox({ storage, receivers: [receiver(Checked, "project", () => {})] }));

  const refusal = await outbox.transaction((tx) => fire(tx, Checked(payload))).catch((error) => error);
  await before.transaction((tx) => fire(tx, Unchecked(payload)));
  await deliverPending(outbox);
  const billing = consumer("billing", { outbox, handlers: { "user.changed": handle(Checked, () => {}) } });
  const body = new TextEncoder().encode(JSON.stringify({ event_id: crypto.randomUUID(), version: 1, payload }));
  await receiveMessage(billing, { topic: "user.changed", id: null, key: null, headers: {}, body });

  const { rows } = await client.execute(
    "select last_error from owed_deliveries union all select last_error from owed_inbox",
  );
  const errors = [refusal.message, ...rows.map((row) => String(row.last_error).split(". It is dead unless")[0])];
  assert.deepEqual(errors.map((text) => text.slice(-ending.length)), [ending, ending, ending]);
  return refusal;
}

const ONE_FIELD = "the payload has a field that its schema does not allow: ";

const STRICT_ROWS: Record<string, StandardSchema> = {
  "Zod 4": z.record(z.string(), z.array(z.strictObject({}))),
  "Zod 3": z3.record(z3.array(z3.strictObject({}))),
  "Valibot": v.record(v.string(), v.array(v.strictObject({}))),
};

describe("a strict schema's refusal", () => {
  for (const [name, schema] of Object.entries(STRICT_ROWS)) {
    it(`names the extra field, and keeps the validator's path: ${name}`, async () => {
      const error = await assertFailsEverywhere(schema, { users: [{ nick: "x" }] }, `${ONE_FIELD}users[0].nick`);
      const path = name === "Valibot" ? "users[0].nick" : "users[0]";
      assert.deepEqual({ ...error }, { name: "PayloadRefused", eventName: "user.changed", path });
    });

    it(`hides keys that are data or private: ${name}`, async () => {
      await assertFailsEverywhere(schema, { users: [{ "ann@example.com": 1 }] }, `${ONE_FIELD}users[0].*`);
      await assertFailsEverywhere(schema, { "ann@example.com": [{ nick: 1 }] }, `${ONE_FIELD}*[0].nick`);
      await assertFailsEverywhere(schema, { health: [{ asthma: true }] }, `${ONE_FIELD}health.*.*`);
    });
  }

  it("names the field in an issue of ArkType's form", async () => {
    const issues = [{ code: "undeclared", expected: "removed", path: ["nick"], message: "must be removed" }];
    const schema: StandardSchema = { "~standard": { version: 1, vendor: "arktype", validate: () => ({ issues }) } };
    await assertFailsEverywhere(schema, { nick: "x" }, `${ONE_FIELD}nick`);
  });

  it("names at most five fields", async () => {
    const payload = Object.fromEntries([..."abcdefg"].map((key) => [key, 1]));
    await assertFailsEverywhere(z.strictObject({}), payload, "does not allow: a, b, c, d, e and 2 more");
  });

  it("names a misspelled field beside the missing one", async () => {
    const ending =
      "at name must be string, got nothing; the payload also has a field that its schema does not allow: nmae";
    await assertFailsEverywhere(z.strictObject({ name: z.string() }), { nmae: "Ann" }, ending);
  });
});

it("an asynchronous schema's error fails the fire, delivery or message, and not the process", async () => {
  const schema = z.string().refine(() => Promise.reject(new Error("lookup failed")));
  await assertFailsEverywhere(schema, "ann", "lookup failed");
});

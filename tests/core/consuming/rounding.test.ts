import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createClient } from "@libsql/client";
import { z } from "zod";
import { consumer, event, handle, receiveMessage } from "../../../mod.ts";
import { testOutbox } from "../../../src/testing/mod.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";

const THIRD = "33.3333333333333333";

/** Sends the JSON twice on each of two topics, and returns the topics that were warned about. */
async function warnedTopics(json: string, declaration: object = {}, exactDecimals = false): Promise<unknown[]> {
  const logs = await recordLogs();
  await using outbox = testOutbox({ client: createClient({ url: ":memory:" }), receivers: [] });
  const handler = handle(event("rated", declaration), () => {});
  const stats = consumer("stats", { outbox, handlers: { a: handler, b: handler }, exactDecimals });
  const body = new TextEncoder().encode(`{"payload":${json}}`);
  for (const [id, topic] of ["a", "b", "a", "b"].entries()) {
    assert.equal(await receiveMessage(stats, { topic, id: String(id), key: null, headers: {}, body }), "processed");
  }
  assert.doesNotMatch(logs.everything, /33\.3/);
  for (const line of logs.lines("warning")) assert.match(line, /consumer stats rounded .* exactDecimals/);
  return logs.records.filter(({ level }) => level === "warning").map(({ properties }) => properties.topic);
}

describe("a consumer's warning about a rounded decimal", () => {
  it("comes once per topic, without the value", async () => {
    assert.deepEqual(await warnedTopics(THIRD), ["a", "b"]);
    assert.deepEqual(await warnedTopics(THIRD, { schema: z.number() }), ["a", "b"]);
    assert.deepEqual(await warnedTopics(THIRD, { schema: z.number().catch(0) }), ["a", "b"]);
    const schema = z.tuple([z.number(), z.string()]);
    assert.deepEqual(await warnedTopics(`[${THIRD},${THIRD}]`, { schema }), ["a", "b"]);
  });

  it("is absent if no digit is lost", async () => {
    assert.deepEqual(await warnedTopics("[0.1,0.10000000000000001,9007199254740993]"), []);
    assert.deepEqual(await warnedTopics(THIRD, {}, true), []);
    assert.deepEqual(await warnedTopics(THIRD, { schema: z.coerce.string() }), []);
    assert.deepEqual(await warnedTopics(`{"n":1,"unused":${THIRD}}`, { schema: z.object({ n: z.number() }) }), []);
  });
});

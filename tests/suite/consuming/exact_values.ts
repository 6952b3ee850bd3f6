import assert from "node:assert/strict";
import { z } from "zod";
import { consumer, event, handle, PermanentFailure, receiveMessage, replayMessages } from "../../../mod.ts";
import { again, billing, type Cases, inbox, noting } from "./given.ts";
import { message, raw } from "./samples.ts";

const order = (id: string, json: string) => raw(`{"event_id":"${id}","payload":${json}}`);
const cloudEvent = (id: string, type: string, body: string | Uint8Array) =>
  raw(body, { headers: { "ce-specversion": "1.0", "ce-id": id, "content-type": type, note: "Zoë\0" } });

export const exactValueCases: Cases = {
  "arrival, retry and replay deliver the same values": async (given) => {
    const outbox = given.outbox([]);
    const cases = [
      [order("1", "[9007199254740993]"), ["9007199254740993"]],
      [cloudEvent("2", "application/cloudevents+json", '{"specversion":"1.0","id":"2","data":2}'), 2],
      [cloudEvent("3", "text/plain", "1.10"), "1.10"],
      [cloudEvent("4", "text/plain; charset=latin1", new Uint8Array([0xeb, 0])), "ë\0"],
      [cloudEvent("5", "text/plain", ""), ""],
    ] as const;
    for (const [sent, expected] of cases) {
      const seen: unknown[] = [];
      const handler = handle(event("order.placed"), (payload, ctx) => {
        seen.push([payload, ctx.headers]);
        if (seen.length === 1) throw new Error("try again");
        if (seen.length === 2) throw new PermanentFailure("give up");
      });
      const reader = billing(given, () => {}, { handlers: { "order.placed": handler } });
      assert.equal(await receiveMessage(reader, sent), "parked");
      assert.deepEqual(await again(given, reader), ["dead"]);
      await replayMessages(outbox, { reasons: ["permanent"] });
      assert.deepEqual(await again(given, reader), ["processed"]);
      assert.deepEqual(seen, Array(3).fill([expected, sent.headers]));
    }
  },

  "a schema can ignore a large integer or read it exactly, but not as a number": async (given) => {
    const seen: bigint[] = [];
    const schema = z.object({ id: z.coerce.bigint(), kg: z.number() });
    const reader = consumer("billing", {
      storage: given.storage,
      handlers: { "order.placed": handle(event("order.placed", { schema }), ({ id }) => seen.push(id)) },
    });
    await receiveMessage(reader, order("1", '{"id":9007199254740993,"kg":1,"unused":9007199254740993}'));
    await receiveMessage(reader, order("2", '{"id":1,"kg":9007199254740993}'));
    assert.deepEqual(seen, [9007199254740993n]);
    assert.match((await inbox(given))[1]!.last_error!, /at kg must be number, .* more digits than JavaScript holds/);
  },

  "a formerly unreadable message is replayed once, with its own id and topic": async (given) => {
    const outbox = given.outbox([]);
    const strict = billing(given, noting(given), { settings: { maxPayloadDepth: 1 } });
    const reader = billing(given, (_, ctx) => given.note(ctx.client, `${ctx.topic} ${ctx.messageId}`));
    for (const [id, brokerId] of [["a", null], ["b", "b"], ["c", "other"]] as const) {
      const sent = { ...message({ id, payload: { order_id: 1, lines: [[]] } }), topic: "", id: brokerId };
      assert.equal(await receiveMessage(strict, sent), "dead");
      await replayMessages(outbox, { reasons: ["unparseable"] });
      assert.deepEqual(await again(given, reader), ["processed"]);
      assert.equal(await receiveMessage(reader, sent), "duplicate");
    }
    assert.deepEqual(await given.notes(), ["order.placed a", "order.placed b", "order.placed c"]);
  },
};

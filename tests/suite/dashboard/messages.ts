import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  type AnyEventDefinition,
  consumer,
  deadMessages,
  deliverPending,
  event,
  fire,
  handle,
  type Outbox,
  PermanentFailure,
  publish,
  receiveMessage,
  receiver,
  showEvent,
  showMessage,
} from "../../../mod.ts";
import { formatMessageTimeline, formatTimeline } from "../../../src/cli/timeline.ts";
import { fingerprintOf } from "../../../src/operations/shared/fingerprint.ts";
import { foldStack } from "../../../src/operations/inspect/stack_frames.ts";
import { inProcessBroker } from "../../../src/testing/mod.ts";
import type { Backend } from "./backends.ts";
import { openForm, openShop, Placed } from "./fixture.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { messageQueries } from "../../../src/operations/messages/queries.ts";

const Noted = event<string>("order.noted");
const Paid = event<{ card: string }>("order.paid", {
  version: 2,
  private: ["card"],
  upgrade: (old) => ({ card: (old as { pan: string }).pan }),
});

function refuse(): never {
  throw new PermanentFailure("refused");
}

function receive(
  { storage }: Outbox,
  handled: AnyEventDefinition,
  topic: string,
  id: string,
  content: object | string,
) {
  const billing = consumer("billing", { storage, handlers: { [topic]: handle(handled, refuse) } });
  const text = typeof content === "string" ? content : JSON.stringify({ event_id: id, version: 1, ...content });
  return receiveMessage(billing, { topic, id, key: null, headers: {}, body: new TextEncoder().encode(text) });
}

export function messagePageTests(backend: Backend): void {
  describe(`a dead message on ${backend}`, () => {
    it("shows its redacted payload on its page and before it is discarded", async () => {
      await using shop = await openShop(backend, [publish(inProcessBroker(), Placed, { topic: "orders" })]);
      for (const id of ["m1", "m2"]) {
        await receive(shop.outbox, Placed, "orders", id, { payload: { id: `order-${id}`, card: "4242-secret" } });
      }
      const group = `discard&consumer=billing&fingerprint=${fingerprintOf("PermanentFailure: refused")}`;
      for (const query of ["message&id=m1", group]) {
        const text = await shop.read(query);
        assert.match(text, /order-m1.*\[private]/);
        assert.doesNotMatch(text, /secret/);
      }
      assert.equal((await showMessage(shop.outbox, "m1"))[0]!.payload, undefined);
      await (await openForm(shop.outbox, "discard&consumer=billing&message=m1"))();
      assert.deepEqual((await deadMessages(shop.outbox)).map(({ count, example }) => [count, example.messageId]), [[
        1,
        "m2",
      ]]);
      assert.doesNotMatch(await shop.read("message&id=m1"), /Payload/);
    });

    it("withholds a body whose private fields cannot be found", async () => {
      await using shop = await openShop(backend, [receiver(Noted, "notes", () => {}), receiver(Paid, "pay", () => {})]);
      const payloadOf = async (handled: AnyEventDefinition, topic: string, content: object | string) => {
        await receive(shop.outbox, handled, topic, crypto.randomUUID(), content);
        const [row] = (await backendOf(shop.outbox.storage).queries(messageQueries).dead({ limit: 100 })).slice(-1);
        return JSON.stringify((await showMessage(shop.outbox, row!.messageId, { payload: true }))[0]!.payload);
      };
      const payload = { card: "secret" };
      assert.match(await payloadOf(Placed, "other", { payload }), /^{"withheld":"no event declared here has the topic/);
      assert.match(await payloadOf(Placed, "order.placed", '{"card":"secret'), /^{"withheld":"it has no readable/);
      assert.match(await payloadOf(Placed, "order.placed", { payload: JSON.stringify(payload) }), /^{"withheld"/);
      assert.equal(
        await payloadOf(Placed, "order.placed", { payload: { order: payload } }),
        '{"value":{"order":{"card":"[private]"}}}',
      );
      assert.equal(
        await payloadOf(Paid, "order.paid", { payload: { pan: "secret" } }),
        '{"value":{"card":"[private]"}}',
      );
      assert.equal(await payloadOf(Noted, "order.noted", "<html>"), '{"value":"<html>"}');
    });
  });

  describe("stack frames", () => {
    it("keep their layout if a service reports them with tabs and CRLF", async () => {
      await using shop = await openShop("libsql", [
        receiver(
          Placed,
          "mail",
          () => Promise.reject(new PermanentFailure("502\r\nBoom\r\n\tat B.java:1\r\n\ta\tb\r.")),
        ),
      ]);
      const id = await fire(shop.outbox, Placed({ id: "a" }));
      await deliverPending(shop.outbox);
      const outputs = [formatTimeline((await showEvent(shop.outbox, id!))!).join("\n")];
      for (const query of ["delivery&id=1", "failures", "deliveries"]) {
        outputs.push((await (await shop.get(query)).text()).replaceAll(/<[^>]*>/g, ""));
      }
      for (const output of outputs) assert.doesNotMatch(output, /502\\r|\\tat/);
      for (const output of outputs.slice(0, -1)) assert.match(output, /502\n *Boom\n +at B\.java:1\n +a\\tb\\r\./);
    });

    it("are folded on pages and in timelines, except the application's", async () => {
      await using shop = await openShop("libsql", []);
      await receive(shop.outbox, Placed, "orders", "m1", { payload: { id: "a" } });
      const timeline = formatMessageTimeline((await showMessage(shop.outbox, "m1"))[0]!).join("\n");
      assert.match(timeline, /at .*messages\.ts.*\n +… \d+ frames? in owed/);
      assert.doesNotMatch(timeline, /src\/consuming/);
      const markup = await (await shop.get("message&id=m1")).text();
      assert.match(
        markup,
        /<details id="[^"]*">\s*<summary> *… \d+ frames? in owed<\/summary>\s*<pre>.*src\/consuming/s,
      );
    });

    it("are recognized in any installation, with the runtime's frames among them", () => {
      const text = [
        "Error: see /node_modules/@owed/outbox/README.md",
        "  at connect (node:net:1:1)",
        "  at send (/app/src/mail.js:1:1)",
        "  at run (C:\\app\\node_modules\\@owed\\outbox\\dist\\run.js:1:1)",
        "  at AsyncLocalStorage.run (node:async_hooks:1:1)",
        "  at https://jsr.io/@owed/outbox/0.2.0/src/run.ts:1:1",
        "  at run (file:///app/owed/esm/chunk-VXGQHTW3.js:1:1)",
        "Caused by: Error",
      ];
      assert.deepEqual(
        foldStack(text.join("\n")).flatMap(({ lines, summary }) => summary ?? lines),
        [...text.slice(0, 3), "  … 4 frames in owed", text[7]],
      );
    });
  });
}

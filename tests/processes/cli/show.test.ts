import assert from "node:assert/strict";
import { it } from "node:test";
import { consumer, createOutbox, deliverPending, event, fire, handle, receiveMessage, receiver } from "../../../mod.ts";
import { openStorage } from "../../../src/cli/open_storage.ts";
import { formatMessageTimeline, formatTimeline } from "../../../src/cli/timeline.ts";
import type { ShownMessage } from "../../../src/operations/inspect/attempt_history.ts";
import type { showEvent } from "../../../src/operations/inspect/show.ts";
import { uuidv7 } from "../../../src/util/uuid.ts";
import { temporaryFile } from "../../support/databases.ts";
import bind, { Noted } from "../../support/cli/apps/function.ts";
import { app, relay } from "../../support/cli/command.ts";
import { startOnTerminal } from "../../support/terminal.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

it("shows an event with or without an application and fails for a missing one", async () => {
  await using file = temporaryFile();
  const env = { DATABASE_URL: file.url };
  const { storage } = await openStorage(file.url);
  await storage.migrate();
  await using outbox = bind(storage);
  const id = (await outbox.transaction((tx) => fire(tx, Noted({ n: 7 }))))!;
  await deliverPending(outbox, { workerId: "w" });

  const [plain, payload, shop, shopPayload, gone, none] = await Promise.all([
    relay(["show", app("function"), id], { env }),
    relay(["show", "--payload", app("function"), id.toUpperCase()], { env }),
    relay(["show", id], { env }),
    relay(["show", id, "--payload"], { env }),
    relay(["show", app("function"), uuidv7()], { env }),
    relay(["show", app("function")], { env }),
  ]);
  const shown = JSON.parse(plain!.stdout);
  assert.deepEqual([shown.id, shown.name, shown.version, "payload" in shown], [id, "cli.noted", 1, false]);
  assert.deepEqual(
    shown.deliveries.map(({ receiverKey, status }: Record<string, string>) => `${receiverKey} ${status}`),
    ["note succeeded", "fail dead"],
  );
  assert.match(shown.deliveries[1].failures[0].error.stack, /function\.ts/);
  assert.deepEqual(JSON.parse(payload!.stdout).payload, { n: 7 });
  assert.equal(JSON.parse(shop!.stdout).id, id);
  assert.match(JSON.parse(shopPayload!.stdout).payloadWithheld, /not declared here/);
  assert.deepEqual([plain, payload, shop, shopPayload].map((ended) => ended!.code), [0, 0, 0, 0]);
  assert.match(gone!.stderr, /^owed: Cannot show event .* has none with that id/);
  assert.match(none!.stderr, /show requires the id of an event or of a delivery.*owed show --help$/);
  assert.deepEqual([gone!.code, none!.code], [3, 2]);
});

it("prints a timeline on a terminal, from the cause to upcoming attempts", () => {
  const at = (minute: number) => new Date(Date.UTC(2030, 0, 1, 12, minute));
  const delivery = {
    id: "1",
    target: "",
    attempts: 1,
    maxAttempts: 5,
    lapses: 0,
    owedSince: at(1),
    availableAt: at(1),
    dueAt: null,
    claimedBy: "w",
    claimedAt: at(2),
    leasedUntil: null,
    completedAt: null,
    lastError: null,
  };
  const event: NonNullable<Awaited<ReturnType<typeof showEvent>>> = {
    id: "e",
    name: "orders.placed",
    version: 2,
    key: "order-1",
    topic: null,
    actor: "user:42",
    actorLabel: "Ada",
    correlationId: "checkout-1",
    causationId: "c",
    occurredAt: at(1),
    cause: { id: "c", name: "cart.left", occurredAt: at(0) },
    caused: [{ id: "d", name: "stock.reserved", occurredAt: at(3) }],
    causedMore: false,
    deliveries: [
      { ...delivery, receiverKey: "stock", status: "succeeded", completedAt: at(3) },
      {
        ...delivery,
        receiverKey: "mail",
        target: "a",
        status: "failed",
        availableAt: at(9),
        lastError: "Error: no luck",
      },
      { ...delivery, receiverKey: "sms", status: "claimed", attempts: 0, claimedAt: at(4), leasedUntil: at(5) },
      { ...delivery, receiverKey: "fax", status: "pending", attempts: 0, claimedAt: null, claimedBy: null },
    ],
    payload: { withheld: "nobody knows it" },
  };
  assert.equal(
    formatTimeline(event, { now: at(5) }).join("\n"),
    `event        e
name         orders.placed, version 2
key          order-1
actor        user:42 (Ada)
correlation  checkout-1

2030-01-01 12:00:00.000Z  caused by cart.left c
2030-01-01 12:01:00.000Z  orders.placed happened
2030-01-01 12:01:00.000Z  stock owed
2030-01-01 12:01:00.000Z  mail [a] owed
2030-01-01 12:01:00.000Z  sms owed
2030-01-01 12:01:00.000Z  fax owed
2030-01-01 12:01:00.000Z  fax pending, due for 4 min (0 of 5 attempts)
2030-01-01 12:02:00.000Z  stock claimed by w
2030-01-01 12:02:00.000Z  mail [a] claimed by w
2030-01-01 12:03:00.000Z  stock succeeded (1 of 5 attempts)
2030-01-01 12:03:00.000Z  caused stock.reserved d
2030-01-01 12:04:00.000Z  sms claimed for 1 min by w (0 of 5 attempts)
2030-01-01 12:09:00.000Z  mail [a] failed and awaits a retry, due in 4 min (1 of 5 attempts)
                          Error: no luck

The payload is withheld: nobody knows it.`,
  );
});

it("summarises a fan-out on a terminal, apart from the requested or most urgent deliveries", async () => {
  await using file = temporaryFile();
  const env = { DATABASE_URL: file.url };
  const { storage } = await openStorage(file.url);
  await storage.migrate();
  const [Changed, Sent] = [event<object>("prices.changed"), event<object>("prices.sent")];
  const notify = receiver(Changed, "notify", async (_, ctx) => {
    if (ctx.target === "c-15") throw new Error("certificate has expired");
    await fire(await ctx.transaction(), Sent({}));
  }, { maxAttempts: 1, targets: () => Array.from({ length: 30 }, (_, index) => `c-${index}`) });
  await using outbox = createOutbox({ storage, receivers: [notify], events: [Sent] });
  const eventId = (await outbox.transaction((tx) => fire(tx, Changed({}))))!;
  await deliverPending(outbox);
  const deliveries = await backendOf(storage).findDeliveries({ eventId });
  const idOf = (target: string): string => deliveries.find((one) => one.target === target)!.id;
  async function show(id: string): Promise<{ text: string; targets: string[] }> {
    await using terminal = startOnTerminal(new URL("../../../relay.ts", import.meta.url), { args: ["show", id], env });
    assert.equal(await terminal.exited, 0);
    return { text: terminal.shown, targets: [...new Set(terminal.shown.match(/(?<=\[)c-\d+/g))] };
  }

  const requested = await show(idOf("c-7"));
  assert.deepEqual(requested.targets, ["c-7"]);
  assert.match(requested.text, /has 29 other deliveries: 1 dead, 28 succeeded\./);
  assert.ok(requested.text.includes(`"owed deliveries --event-id ${eventId}"`), requested.text);
  assert.ok(requested.text.includes(`caused 29 events; see "owed show ${eventId}"`), requested.text);
  assert.doesNotMatch(requested.text, /prices\.sent/);

  const whole = await show(eventId);
  assert.equal(whole.targets.length, 3);
  assert.match(whole.text, /\[c-15\] dead.*certificate has expired.*27 other deliveries: 27 succeeded/s);

  const piped = await relay(["show", idOf("c-7")], { env });
  assert.equal(JSON.parse(piped.stdout).deliveries.length, 30);
  assert.equal(piped.stdout, (await relay(["show", eventId], { env })).stdout);
});

it("shows a consumed message and fails for a missing one", async () => {
  await using file = temporaryFile();
  const env = { DATABASE_URL: file.url };
  await using outbox = bind((await openStorage(file.url)).storage);
  await outbox.storage.migrate();
  const handlers = { notes: handle(Noted, () => Promise.reject(new Error("no", { cause: "disk full" }))) };
  const body = new TextEncoder().encode('{"event_id":"m-1","payload":{"n":1}}');
  await receiveMessage(consumer("billing", { outbox, handlers }), {
    topic: "notes",
    id: null,
    key: null,
    headers: {},
    body,
  });

  const [shown] = JSON.parse((await relay(["show", app("function"), "--message-id", "m-1"], { env })).stdout);
  assert.deepEqual([shown.status, shown.failures[0].error.cause.message], ["parked", "disk full"]);
  assert.equal((await relay(["show", "--message-id", "m-2"], { env })).code, 3);
});

it("prints a repeated error once and counts dropped attempts", () => {
  const error = { name: "Error", message: "no", stack: "at send (mail.ts:1:1)" };
  const failures = [1, 4].map((n) => ({
    sequence: n,
    attempt: n,
    outcome: "failed" as const,
    at: new Date(n),
    durationMs: 12,
    worker: "w",
    error,
  }));
  const message = { consumer: "billing", messageId: "m-1", topic: "notes", attempts: 5, lastError: "Error: no" };
  assert.deepEqual(formatMessageTimeline({ ...message, state: "processed", failures } as unknown as ShownMessage), [
    "billing: message m-1 of notes is processed (5 attempts)",
    "1970-01-01 00:00:00.001Z  billing attempt 1 failed after 12 ms on w",
    "                          Error: no",
    "                            at send (mail.ts:1:1)",
    "1970-01-01 00:00:00.004Z  billing attempt 4 failed after 12 ms on w (2 before it not kept), with the same error",
  ]);
});

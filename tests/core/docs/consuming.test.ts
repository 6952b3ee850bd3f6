/** Runs the manual's recipes for consumers. Those that need a broker are in tests/brokers/consuming_guide.test.ts. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { describe, it } from "node:test";
import { createClient } from "@libsql/client";
import { type Consumer, consumer, event, handle, receiveMessage, retryParked } from "../../../mod.ts";
import { webhookBroker } from "../../../src/brokers/webhook/mod.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { message } from "../../suite/consuming/samples.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { temporaryFile } from "../../support/databases.ts";
import { examples } from "../../support/doc_examples.ts";
import { writeModule } from "../../support/doc_module.ts";
import { readText } from "../../support/source_files.ts";
import { HANG_LIMIT_MS } from "../../support/wait_for.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { messageQueries } from "../../../src/operations/messages/queries.ts";

const GUIDE = "docs/messaging/consuming.md";
const DAY_MICROS = 86_400_000_000;

type Edit = readonly [from: string | RegExp, to: string];

/** Imports the example under a heading, with the changes that its text describes. */
async function importExample(page: string, heading: string, ...edits: Edit[]) {
  let { code } = examples().find(({ title }) => title.startsWith(page) && title.endsWith(heading))!;
  for (const [from, to] of edits) {
    assert.notEqual(code.replace(from, to), code, `The example lacks ${from}`);
    code = code.replace(from, to);
  }
  using example = writeModule(code);
  return await import(example.path);
}

async function openDatabase() {
  await recordLogs();
  const cleanup = new AsyncDisposableStack();
  const file = cleanup.use(temporaryFile());
  const client = cleanup.adopt(createClient({ url: file.url }), (client) => client.close());
  const storage = libsqlStorage(client);
  await storage.migrate();
  await client.execute("create table orders (id integer primary key, status text)");
  return {
    storage,
    statuses: async (table: string) =>
      (await client.execute(`select status from ${table}`)).rows.map((row) => row.status),
    passDays(days: number) {
      const earlier = ["received_at", "available_at", "completed_at"].map((at) =>
        `${at} = ${at} - ${days * DAY_MICROS}`
      );
      return client.execute(`update owed_inbox set ${earlier.join(", ")}`);
    },
    [Symbol.asyncDispose]: () => cleanup.disposeAsync(),
  };
}

describe("a cancellation that overtakes its order", () => {
  const NOT_YET = /throw new NotYet\(.*\);/;
  const withOptions = (options: string): Edit => ["    storage,", `    storage, ${options},`];
  const RANKED = withOptions('rank: ({ topic }) => topic === "order.placed" ? 1 : 2, topicsShareRanks: true');
  const placed = () => message({ payload: { id: 88 } });
  const cancelled = () => message({ topic: "order.cancelled", payload: { id: 88 } });
  const importShipping = async (...edits: Edit[]) =>
    (await importExample(GUIDE, "Order across topics", ...edits)).shipping;
  const overtake = async (
    one: Consumer,
  ) => [await receiveMessage(one, cancelled()), await receiveMessage(one, placed())];

  it("makes rank skip the order", async () => {
    await using database = await openDatabase();
    const shipping = (await importShipping(RANKED, [NOT_YET, "return;"]))(database.storage);
    assert.deepEqual(await overtake(shipping), ["processed", "stale"]);
    assert.deepEqual(await database.statuses("orders"), []);
  });

  for (const [name, edits] of [["without", []], ["with", [RANKED]]] as const) {
    it(`waits for it with NotYet, ${name} rank`, async () => {
      await using database = await openDatabase();
      const shipping = (await importShipping(...edits))(database.storage);
      assert.equal(await receiveMessage(shipping, cancelled()), "parked");
      // More retries than the message has attempts.
      for (let day = 0; day < 6; day++) {
        await database.passDays(1);
        assert.deepEqual(await retryParked(shipping, { limit: 1 }), ["parked"]);
      }
      assert.equal(await receiveMessage(shipping, placed()), "processed");
      await database.passDays(1);
      assert.deepEqual(await retryParked(shipping), ["processed"]);
      assert.deepEqual(await database.statuses("orders"), ["cancelled"]);
    });
  }

  it("does not outrank it while it waits with NotYet, if the handlers run outside", async () => {
    await using database = await openDatabase();
    const noRows: Edit = ["await ctx.client.execute({ sql, args: [id] })", "{ rowsAffected: 0 }"];
    const inTransaction: Edit = [
      "await ctx.client.execute({ sql: ",
      "await (await ctx.transaction()).client.execute({ sql: ",
    ];
    const shipping = (await importShipping(RANKED, withOptions('site: "outside"'), noRows, inTransaction))(
      database.storage,
    );
    assert.deepEqual(await overtake(shipping), ["parked", "processed"]);
  });

  it("is dead after giveUpAfter with RetryAfter, if the order never comes", async () => {
    await using database = await openDatabase();
    const [, deferral] = /`(new RetryAfter\(.*?\))`/.exec(readText(GUIDE))!;
    const shipping = (await importShipping(
      ["NotYet,", "RetryAfter,"],
      [NOT_YET, `throw ${deferral};`],
      withOptions("retry: { giveUpAfter: { days: 2 } }"),
    ))(database.storage);
    assert.equal(await receiveMessage(shipping, cancelled()), "parked");
    await database.passDays(1);
    assert.deepEqual(await retryParked(shipping, { limit: 1 }), ["parked"]);
    await database.passDays(2);
    assert.deepEqual(await retryParked(shipping, { limit: 1 }), ["dead"]);
    assert.deepEqual(
      (await backendOf(database.storage).queries(messageQueries).dead({ limit: 10 })).map(({ reason }) => reason),
      [
        "givenUp",
      ],
    );
  });
});

it("the webhook recipe retries and prunes, although each call starts a new instance", async () => {
  await using database = await openDatabase();
  const secret = `whsec_${randomBytes(32).toString("base64")}`;
  const recipe = await importExample("docs/messaging/incoming-webhooks.md", "Other senders", [
    "process.env.WEBHOOK_SECRET!",
    JSON.stringify(secret),
  ]);
  let fails = false;
  const handlers = { "invoice.paid": handle(event("invoice.paid"), () => assert.ok(!fails)) };
  const billing = () => consumer("billing", { storage: database.storage, handlers });
  const partner = webhookBroker("http://127.0.0.1/hooks", {
    secret,
    timeout: { milliseconds: HANG_LIMIT_MS },
    fetch: (url, init) => recipe.receive(billing(), new Request(url, init)),
  });
  function post(): Promise<void> {
    const body = new TextEncoder().encode('{"type":"invoice.paid","data":{}}');
    const about = { id: crypto.randomUUID(), topic: "invoice.paid", key: null, version: 1, headers: {} };
    return partner.send({ ...about, contentType: "application/json", body }, { signal: new AbortController().signal });
  }

  await post();
  fails = true;
  await post();
  fails = false;
  assert.deepEqual((await database.statuses("owed_inbox")).toSorted(), ["parked", "processed"]);
  await database.passDays(89);
  await post();
  assert.deepEqual(await database.statuses("owed_inbox"), ["processed", "processed", "processed"]);
  await database.passDays(2);
  await post();
  assert.equal((await database.statuses("owed_inbox")).length, 3, "The first has been pruned");
});

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  type BlockingMessage,
  consumer,
  createOutbox,
  event,
  handle,
  PermanentFailure,
  receiveMessage,
  retryParked,
  type Storage,
} from "../../../mod.ts";
import { deadText, gapText } from "../../../src/cli/commands/messages.ts";
import { textOf } from "../../../src/cli/commands/status.ts";
import type { InboxStatus } from "../../../src/operations/monitor/inboxes.ts";
import { outboxStatus } from "../../../src/operations/monitor/status.ts";
import { openStorage } from "../../../src/cli/open_storage.ts";
import { freshDatabase, temporaryFile } from "../../support/databases.ts";
import { app, type CommandHost, commandHost, type Ended, relay } from "../../support/cli/command.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const OrderPlaced = event<{ order_id: number }>("order.placed");

/** A database in which three messages are dead: two of one reason, one of another. */
class Shop implements AsyncDisposable {
  readonly storage: Storage;
  readonly #place: AsyncDisposable & { readonly url: string };
  readonly #host: CommandHost;

  constructor(storage: Storage, place: AsyncDisposable & { readonly url: string }) {
    this.storage = storage;
    this.#place = place;
    this.#host = commandHost({ DATABASE_URL: place.url });
  }

  static async on(place: AsyncDisposable & { readonly url: string }): Promise<Shop> {
    const { storage } = await openStorage(place.url);
    await storage.migrate();
    const shop = new Shop(storage, place);
    const billing = shop.billing(() => {
      throw new PermanentFailure("gone");
    });
    for (const id of ["1", "2"]) await receiveMessage(billing, shop.message(`{"event_id":"${id}","payload":{}}`));
    await receiveMessage(billing, shop.message("{"));
    return shop;
  }

  billing(work: () => void) {
    return consumer("billing", { storage: this.storage, handlers: { "order.placed": handle(OrderPlaced, work) } });
  }

  message(body: string) {
    return { topic: "order.placed", id: null, key: null, headers: {}, body: new TextEncoder().encode(body) };
  }

  command(...args: string[]): Promise<Ended> {
    const [verb = "", ...rest] = args;
    return this.#host.relay(["messages", verb, app("function"), ...rest]);
  }

  status(): Promise<Ended> {
    return this.#host.relay(["status", app("function")]);
  }

  async show(messageId: string): Promise<Record<string, unknown>> {
    const { stdout } = await this.#host.relay(["show", app("function"), "--message-id", messageId, "--payload"]);
    return JSON.parse(stdout)[0];
  }

  async json(...args: string[]): Promise<Record<string, unknown>> {
    const { stdout, stderr, code } = await this.command(...args);
    assert.equal(code, 0, stderr);
    return JSON.parse(stdout);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#host[Symbol.asyncDispose]();
    await this.storage.close();
    await this.#place[Symbol.asyncDispose]();
  }
}

const places = { libSQL: () => Promise.resolve(temporaryFile()), Postgres: freshDatabase };

for (const [name, open] of Object.entries(places)) {
  describe(`owed messages, on ${name}`, () => {
    it("status counts parked and dead messages, and shows a blocked key, which unblock releases", async () => {
      await using shop = await Shop.on(await open());
      const seen: number[] = [];
      const work = ({ order_id }: { order_id: number }) =>
        void (order_id === 1 ? assert.fail("no luck") : seen.push(order_id));
      const crm = consumer("crm", {
        storage: shop.storage,
        ordered: true,
        retry: { backoff: { base: { days: 1 }, cap: { days: 1 } } },
        handlers: { "order.placed": handle(OrderPlaced, work) },
      });
      for (const id of [1, 2, 3]) {
        await receiveMessage(crm, {
          ...shop.message(`{"event_id":"m${id}","payload":{"order_id":${id}}}`),
          key: "user 17",
        });
      }
      const { consumers } = JSON.parse((await shop.status()).stdout) as { consumers: InboxStatus[] };
      assert.deepEqual(
        consumers.map((
          { consumer, parked, waiting, dead, blocking },
        ) => [consumer, parked, waiting, dead, blocking.map(({ key }) => key)]),
        [["billing", 0, 0, 3, []], ["crm", 1, 2, 0, ["user 17"]]],
      );
      const text = textOf(await outboxStatus(createOutbox({ storage: shop.storage, receivers: [] })), Date.now()).join(
        "\n",
      );
      assert.match(text, /^crm +1 +2 +0 +0 +0$/m);
      assert.match(text, /crm is blocked at 'user 17' \(2 waiting\)/);

      const preview = await shop.json("unblock", "--dry-run");
      assert.deepEqual((preview.messages as BlockingMessage[]).map(({ messageId, waiting }) => [messageId, waiting]), [[
        "m1",
        2,
      ]]);
      const unconfirmed = await shop.command("unblock", "--consumer", "crm");
      assert.equal(unconfirmed.code, 2);
      assert.match(unconfirmed.stderr, /--yes/);
      const unmatched = await shop.command("unblock", "--key", "user 18");
      assert.equal(unmatched.code, 0);
      assert.match(unmatched.stderr, /there is no such blocking message/);
      assert.deepEqual(await retryParked(crm), []);
      assert.equal((await shop.json("unblock", "--key", "user 17")).unblocked, 1);
      await retryParked(crm);
      assert.deepEqual(seen, [2, 3]);
    });

    it("dead messages are shown, replayed and discarded by consumer, id, reason and time", async () => {
      await using shop = await Shop.on(await open());
      const { count, groups } = await shop.json("dead");
      assert.equal(count, 3);
      assert.match(String((await shop.show("1")).payloadWithheld), /has the topic "order.placed"/);
      assert.deepEqual((groups as { reason: string; count: number }[]).map(({ reason, count }) => [reason, count]), [
        ["permanent", 2],
        ["unparseable", 1],
      ]);
      assert.equal((await shop.json("dead", "--since", "1h", "--reason", "unparseable")).count, 1);
      assert.equal((await shop.json("dead", "--until", "1h")).count, 0);
      assert.deepEqual(await shop.json("replay", "--consumer", "billing", "--dry-run"), { replayed: 3, dryRun: true });
      assert.deepEqual(await shop.json("replay", "--message-id", "1"), { replayed: 1, dryRun: false });
      const some = await shop.command("replay", "--message-id", "2", "--message-id", "nonsense", "--limit", "0");
      assert.match(some.stderr, /there is no dead message with the id "nonsense"$/);
      assert.deepEqual([some.code, JSON.parse(some.stdout)], [3, {
        replayed: 0,
        dryRun: false,
        skipped: { notFound: 1 },
      }]);
      const none = await shop.command("discard", "--consumer", "billing", "--limit", "0");
      assert.deepEqual([none.code, none.stderr], [0, ""]);
      const gone = await shop.command("discard", "--message-id", "nonsense", "--yes");
      assert.deepEqual([gone.code, JSON.parse(gone.stdout)], [3, {
        discarded: 0,
        dryRun: false,
        skipped: { notFound: 1 },
      }]);
      assert.match(gone.stderr, /there is no dead message with the id "nonsense"/);
      assert.deepEqual(await shop.json("replay", "--reason", "permanent", "--limit", "5"), {
        replayed: 1,
        dryRun: false,
      });
      assert.deepEqual(await retryParked(shop.billing(() => {})), ["processed", "processed"]);
      assert.deepEqual(await shop.json("discard", "--reason", "unparseable"), { discarded: 1, dryRun: false });
      assert.equal((await shop.json("dead")).count, 0);
    });

    it("gaps are listed with --dry-run, and tried again", async () => {
      await using shop = await Shop.on(await open());
      const { inbox } = backendOf(shop.storage);
      const body = new TextEncoder().encode('{"event_id":"3","payload":{}}');
      const row = { consumer: "mail", messageId: "3", topic: "order.placed", version: 1, key: "k", body, headers: {} };
      const lease = { worker: "victim", leaseMs: 1, maxAttempts: 5 };
      await backendOf(shop.storage).transaction((tx) =>
        inbox.hold(tx, row, lease, BigInt(Date.now() - 60_000) * 1000n)
      );
      const { gaps, ...listed } = await shop.json("reconcile", "--dry-run");
      assert.deepEqual(listed, { reconciled: 1, dryRun: true });
      assert.deepEqual((gaps as { consumer: string; key: string }[]).map(({ consumer, key }) => [consumer, key]), [[
        "mail",
        "k",
      ]]);
      assert.equal((await shop.json("reconcile", "--consumer", "mail")).reconciled, 1);
      assert.equal((await shop.json("reconcile", "--dry-run")).reconciled, 0);
    });

    it("an unfiltered change needs confirmation or --yes", async () => {
      await using shop = await Shop.on(await open());
      for (const verb of ["replay", "discard", "reconcile"]) {
        const { code, stderr } = await shop.command(verb);
        assert.equal(code, 2);
        assert.match(stderr, /pass --yes/);
      }
      assert.equal((await shop.json("dead")).count, 3);
      assert.deepEqual(await shop.json("discard", "--yes"), { discarded: 3, dryRun: false });
    });
  });
}

it("prints messages as tables", () => {
  const at = new Date("2026-11-30T12:00:00Z");
  const now = at.getTime() + 65_000;
  assert.equal(deadText([], now).join("\n"), "No message is dead.");
  const example = { messageId: "1", version: 1, key: null, attempts: 5, error: "Error: no\nluck" };
  const group = { consumer: "billing", topic: "order.placed", reason: "exhausted" as const, count: 2 };
  assert.equal(
    deadText([{ ...group, firstAt: at, lastAt: at, example }], now).join("\n"),
    [
      "consumer  topic            reason  count      first       last  error",
      "billing   order.placed  exhausted      2  1 min 5 s  1 min 5 s  Error: no luck",
    ].join("\n"),
  );
  const gap = { consumer: "mail", messageId: "1", topic: "order.placed", key: null, claimedBy: "x", claimedAt: at };
  assert.equal(
    gapText([gap], now).join("\n"),
    ["consumer  message  topic         key        claimed", "mail            1  order.placed  -    1 min 5 s ago"].join(
      "\n",
    ),
  );
});

it("each subcommand has help", async () => {
  for (const verb of ["dead", "replay", "discard", "reconcile"]) {
    const { code, stdout } = await relay(["messages", verb, "--help"]);
    assert.equal(code, 0);
    assert.match(stdout, /--consumer/);
  }
  assert.match((await relay(["messages", "--help"])).stdout, /dead[\s\S]*replay[\s\S]*discard[\s\S]*reconcile/);
});

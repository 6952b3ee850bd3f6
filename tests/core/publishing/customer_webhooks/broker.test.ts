import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { inspect } from "node:util";
import { Webhook } from "standardwebhooks";
import { event, publish } from "../../../../mod.ts";
import { customerWebhookBroker, type WebhookEndpoint } from "../../../../src/brokers/webhook/mod.ts";
import { inProcessBroker } from "../../../../src/testing/mod.ts";
import { hookServer } from "../../../support/hook_server.ts";
import { secret, send } from "./send.ts";

const local = { allowAddress: () => true, resolve: () => ["127.0.0.1"] };

describe("customerWebhookBroker", () => {
  it("signs with the secrets that it finds at each attempt", async () => {
    await using server = await hookServer();
    const newer = `whsec_${btoa("another secret, also long")}`;
    const rotation = [secret, [newer, secret], newer];
    const broker = customerWebhookBroker(() => Promise.resolve({ url: server.url, secret: rotation.shift()! }), local);
    for (let i = 0; i < 3; i++) await send(broker, "a");
    const verify = (i: number, key: string) =>
      new Webhook(key).verify(server.hooked[i]!.body, server.hooked[i]!.headers as Record<string, string>);
    for (const [i, key] of [[0, secret], [1, secret], [1, newer], [2, newer]] as const) {
      assert.deepEqual(verify(i, key), { total: "49 €" });
    }
    assert.throws(() => verify(0, newer), /No matching signature/);
    assert.throws(() => verify(2, secret), /No matching signature/);
  });

  it("sends an endpoint's headers only to it, and trims pasted values", async () => {
    await using server = await hookServer();
    const headers = { Authorization: " Bearer t\n", "Webhook-Id": "forged", "User-Agent": "shop" };
    const broker = customerWebhookBroker(
      (target) => ({ url: ` ${server.url}/é?k=1#top\r\n`, secret, headers: target === "a" ? headers : null }),
      local,
    );
    await send(broker, "a");
    await send(broker, "b");
    assert.deepEqual(
      server.hooked.map((
        { path, headers },
      ) => [path, headers.authorization, headers["webhook-id"], headers["user-agent"]]),
      [["/%C3%A9?k=1", "Bearer t", "m1", "shop"], ["/%C3%A9?k=1", undefined, "m1", "owed"]],
    );
  });

  it("explains an invalid or failing endpoint without quoting it", async () => {
    await using server = await hookServer(() => ({ status: 500, body: "hush" }));
    const host = `hush.test:${server.port}`;
    const cases: [Partial<WebhookEndpoint>, RegExp][] = [
      [{}, /the endpoint answered 500/],
      [{ url: `https://${host}/hush` }, /unreachable/],
      [{ url: "hush" }, /no URL/],
      [{ url: `${host}/hooks` }, /must begin with https:/],
      [{ url: `http://user:hush@${host}` }, /send an authorization header/],
      [{ secret: "hush" }, /a secret must be/],
      [{ secret: [] }, /a secret is missing/],
      [{ headers: { "Bearer hush": "" } }, /valid HTTP names/],
      [{ headers: { a: "hush\r\nb: c" } }, /valid HTTP names/],
      [{ headers: { a: "hush\x01" } }, /Invalid character|valid HTTP names/],
      [{ headers: { Host: host } }, /may not set the header "host"/],
      [{ headers: { "Transfer-Encoding": "hush" } }, /may not set/],
    ];
    for (const [changes, expected] of cases) {
      const broker = customerWebhookBroker(() => ({ url: `http://${host}/hush?hush`, secret, ...changes }), local);
      const error = await send(broker, "a").catch((error) => inspect(error));
      assert.match(error!, expected);
      assert.doesNotMatch(error!, /hush|whsec_\w|127\.0/);
    }
    assert.equal(server.hooked.length, 1);
  });

  it("fails an attempt whose lookup throws or finds nothing", async () => {
    const failing = customerWebhookBroker(() => Promise.reject(new Error("database down")));
    await assert.rejects(send(failing, "a"), /^Error: database down$/);
    for (const nothing of [null, undefined]) {
      await assert.rejects(send(customerWebhookBroker(() => nothing), "a"), /^PermanentFailure: .*has no endpoint/);
    }
  });

  it("ends a hung lookup at the timeout, or when the attempt is aborted", async () => {
    const signals: AbortSignal[] = [];
    const hang = (_target: string, { signal }: { signal: AbortSignal }) => {
      signals.push(signal);
      return new Promise<never>(() => {});
    };
    await assert.rejects(
      send(customerWebhookBroker(hang, { timeout: { milliseconds: 5 } }), "a"),
      /^Error: .*lookup did not finish within 0.005 seconds$/,
    );
    const stop = new AbortController();
    const sending = send(customerWebhookBroker(hang), "a", stop.signal);
    stop.abort(new Error("stopping"));
    await assert.rejects(sending, /^Error: stopping$/);
    assert.deepEqual(signals.map(({ aborted }) => aborted), [true, true]);
  });

  it("caps Retry-After at an hour", async () => {
    await using server = await hookServer(() => ({ status: 429, headers: { "retry-after": "9".repeat(400) } }));
    const broker = customerWebhookBroker(() => ({ url: server.url, secret }), local);
    await assert.rejects(send(broker, "a"), { name: "RetryAfter", waitMs: 3_600_000, counts: false });
  });
});

describe("publish with targets", () => {
  const Paid = event<{ customer: string }>("invoice.paid", { key: ({ customer }) => customer });
  const broker = customerWebhookBroker(() => null);
  const targets = () => ["a"];

  it("is unordered with 20 attempts by default", () => {
    const { policy } = publish(broker, Paid, { targets: ({ customer }) => [customer] });
    assert.deepEqual([policy.ordered, policy.maxAttempts], [false, 20]);
    const changed = publish(broker, Paid, { targets, ordered: true, maxAttempts: 2 }).policy;
    assert.deepEqual([changed.ordered, changed.maxAttempts], [true, 2]);
    // @ts-expect-error the payload is typed
    publish(broker, Paid, { targets: ({ tenant }) => [tenant] });
  });

  it("rejects combinations that would send nothing or duplicates", () => {
    assert.throws(() => publish(broker, Paid), /requires targets/);
    assert.throws(() => publish(inProcessBroker(), Paid, { targets }), /to the same place/);
    const alsoAs = [{ event: event("invoice.paid", { version: 2, topic: "paid.v2" }), from: () => ({}) }];
    assert.throws(() => publish(broker, Paid, { targets, alsoAs }), /every version/);
  });
});

import assert from "node:assert/strict";
import { inspect } from "node:util";
import { Webhook } from "standardwebhooks";
import {
  backfill,
  catalogue,
  causedBy,
  deliverPending,
  event,
  publish,
  type PublishOptions,
  replayEvents,
} from "../../../../mod.ts";
import { customerWebhookBroker, type CustomerWebhookBrokerOptions } from "../../../../src/brokers/webhook/mod.ts";
import { type HookServer, hookServer } from "../../../support/hook_server.ts";
import { waitFor } from "../../../support/wait_for.ts";
import { clocked } from "../clocked.ts";
import { type Cases, upTo } from "../given.ts";
import { onOrder, order, OrderPlaced } from "../samples.ts";

const Paid = event<{ to: string[]; n?: number }>("invoice.paid", { key: () => "one" });
const secretOf = (target: string) => `whsec_${btoa(target.padEnd(24, "."))}`;

/** Each target's endpoint is its own path on the server. */
function brokerFor({ url }: HookServer, options: CustomerWebhookBrokerOptions = {}) {
  return customerWebhookBroker(
    (target) => ({ url: `${url}/${target}`, secret: secretOf(target), headers: { authorization: "hush" } }),
    { allowAddress: () => true, ...options },
  );
}

function publisherFor(server: HookServer, options: PublishOptions = {}) {
  return publish(brokerFor(server), Paid, { receiverKey: "hooks", targets: ({ to }) => to, ...options });
}

const requestsTo = ({ hooked }: HookServer, target: string) => hooked.filter(({ path }) => path === `/${target}`);

export const customerWebhookCases: Cases = {
  "each target gets its own signature and id, and nothing about the event's cause": async (given) => {
    await using server = await hookServer();
    const trace = JSON.stringify({ traceparent: `00-${"1".repeat(32)}-${"2".repeat(16)}-01` });
    const outbox = given.outbox([publisherFor(server, { key: () => null, source: "/billing" })]);
    const [id] = await causedBy("earlier-event", () => given.fire(outbox, Paid({ to: ["a", "b"] })), "request-1");
    await given.database.query(`update ${given.database.table("events")} set trace = '${trace}'`);
    assert.deepEqual(await deliverPending(outbox), { succeeded: 2 });
    for (const [target, other] of [["a", "b"], ["b", "a"]] as const) {
      const { body, headers } = requestsTo(server, target)[0]!;
      const verifyAs = (who: string) => new Webhook(secretOf(who)).verify(body, headers as Record<string, string>);
      const { time: _time, ...attributes } = verifyAs(target) as Record<string, unknown>;
      assert.deepEqual(attributes, {
        specversion: "1.0",
        id,
        source: "/billing",
        type: "invoice.paid",
        topic: "invoice.paid",
        eventversion: 1,
        correlationid: id,
        datacontenttype: "application/json",
        data: { to: ["a", "b"] },
      });
      assert.equal(headers.traceparent, undefined);
      assert.throws(() => verifyAs(other), /No matching signature/);
      assert.notEqual(headers["webhook-id"], requestsTo(server, other)[0]!.headers["webhook-id"]);
    }
  },

  "reports a 410 until onGone succeeds, and records nothing about the endpoint": async (given) => {
    await using server = await hookServer(() => ({ status: 410, body: "hush" }));
    const reports: unknown[] = [];
    const onGone = (gone: unknown) => reports.push(gone) === 1 ? Promise.reject(new Error("database down")) : undefined;
    const { outbox, clock } = clocked(given, [
      publish(brokerFor(server, { onGone }), Paid, { targets: ({ to }) => to }),
    ]);
    await given.fire(outbox, Paid({ to: ["a"] }));
    assert.deepEqual(await deliverPending(outbox), { failed: 1 });
    clock.advance({ hours: 1 });
    assert.deepEqual(await deliverPending(outbox), { dead: 1 });
    assert.deepEqual(reports, Array(2).fill({ target: "a", url: `${server.url}/a` }));
    const recorded = inspect([await given.rows(), catalogue(outbox)], { depth: null }) + given.logs.everything;
    assert.match(recorded, /answered 410/);
    assert.doesNotMatch(recorded, /hush|whsec_|127\.0\.0\.1/);
  },

  "a backfill and a replay send the same message to the current targets": async (given) => {
    await using server = await hookServer();
    const ids = await given.fire(given.unheard({ events: [Paid] }), Paid({ to: [] }));
    const targets = ["a"];
    const outbox = given.outbox([publisherFor(server, { targets: () => targets })]);
    await backfill(outbox, "hooks");
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
    targets.push("b");
    await replayEvents(outbox, ids);
    assert.deepEqual(await deliverPending(outbox), { succeeded: 2 });
    const [first, second] = requestsTo(server, "a").map(({ headers, body }) => [headers["webhook-id"], String(body)]);
    assert.deepEqual(second, first);
    assert.equal(requestsTo(server, "b").length, 1);
  },

  "a delivery from before the publisher had targets is dead until it is replayed": async (given) => {
    await using server = await hookServer();
    const ids = await given.fire(given.outbox([onOrder("hooks")]), order());
    const outbox = given.outbox([
      publish(brokerFor(server), OrderPlaced, { receiverKey: "hooks", targets: () => ["a"] }),
    ]);
    assert.deepEqual(await deliverPending(outbox), { dead: 1 });
    assert.match((await given.row()).lastError!, /call replayEvents/);
    await replayEvents(outbox, ids);
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
  },

  "an outage or a 429 suspends only its target, and uses no attempt": async (given) => {
    let statuses: Record<string, number> = { "/down": 502, "/busy": 429 };
    await using server = await hookServer(({ path }) => ({ status: statuses[path] ?? 204 }));
    const { outbox, clock } = clocked(given, [publisherFor(server, { perTarget: { concurrency: 1 }, maxAttempts: 1 })]);
    const to = ["down", "busy", "healthy"];
    await given.fire(outbox, ...upTo(5).map(() => Paid({ to })));
    assert.deepEqual(await deliverPending(outbox), { failed: 2, succeeded: 5 });
    assert.deepEqual(to.map((target) => requestsTo(server, target).length), [1, 1, 5]);
    assert.match(given.logs.everything, /the target of delivery \S+ of receiver \S+ is unavailable/);
    statuses = {};
    clock.advance({ hours: 1 });
    assert.deepEqual(await deliverPending(outbox), { succeeded: 10 });
  },

  "a relay serves a healthy target behind a hung target's backlog": async (given) => {
    await using relays = new AsyncDisposableStack();
    // Closed first, which ends the hung requests.
    await using server = await hookServer(({ path }) => path === "/hung" ? undefined : { status: 204 });
    const broker = brokerFor(server, { timeout: { minutes: 4 } });
    const outbox = given.outbox([publish(broker, Paid, { targets: ({ to }) => to, batch: 10 })]);
    await given.fire(outbox, ...upTo(40).map(() => Paid({ to: ["hung"] })));
    relays.use(await given.relay(outbox));
    await waitFor(() => server.hooked.length > 0, { what: "a request to hang" });
    await given.fire(outbox, ...upTo(20).map(() => Paid({ to: ["healthy"] })));
    await waitFor(() => requestsTo(server, "healthy").length === 20, { what: "the healthy target's webhooks" });
    assert.ok(requestsTo(server, "hung").length < 10);
  },

  "an ordered key waits only for the target that failed": async (given) => {
    let failing = "/a";
    await using server = await hookServer(({ path }) => ({ status: path === failing ? 500 : 204 }));
    const { outbox, clock } = clocked(given, [publisherFor(server, { ordered: true })]);
    await given.fire(outbox, ...[1, 2, 3].map((n) => Paid({ to: ["a", "b"], n })));
    assert.deepEqual(await deliverPending(outbox), { failed: 1, succeeded: 3 });
    failing = "";
    clock.advance({ hours: 1 });
    await deliverPending(outbox);
    const numbers = (target: string) => requestsTo(server, target).map(({ body }) => JSON.parse(String(body)).data.n);
    assert.deepEqual([numbers("a"), numbers("b")], [[1, 1, 2, 3], [1, 2, 3]]);
  },
};

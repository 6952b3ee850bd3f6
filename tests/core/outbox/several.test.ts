import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createClient } from "@libsql/client";
import {
  checkOutbox,
  createOutbox,
  type CreateOutboxOptions,
  deliverPending,
  deliverTask,
  event,
  fire,
  type Outbox,
  outboxHealth,
  PermanentFailure,
  receiver,
  runRelay,
  type TaskMessage,
} from "../../../mod.ts";
import { createDashboard } from "../../../src/dashboard/mod.ts";
import { createHealthApp } from "../../../src/http/mod.ts";
import { libsqlStorage, queuedClient } from "../../../src/storage/sqlite/mod.ts";
import { bullmqTasks } from "../../../src/tasks/bullmq.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { temporaryFile } from "../../support/databases.ts";
import { waitFor } from "../../support/wait_for.ts";
import { assertJoinsOwnDatabase, type Shard } from "../../suite/outbox/own_database.ts";
import "../../support/expected_failures.ts";

const Placed = event<{ id: number }>("order.placed");
const TOKEN = "correct-horse-battery";
const mail = receiver(Placed, "mail", () => {});
const broken = receiver(Placed, "mail", () => Promise.reject(new PermanentFailure("no address")));

function open(name: string | undefined, options: Partial<CreateOutboxOptions> = {}): Outbox {
  return createOutbox({
    name,
    storage: libsqlStorage(createClient({ url: ":memory:" })),
    receivers: [mail],
    ...options,
  });
}

/** Programs derive types from these functions, so their last signature must take exactly an outbox. */
export const asOutbox = (
  given: Parameters<typeof runRelay | typeof createHealthApp | typeof createDashboard>[0],
): Outbox => given;

const place = (outbox: Outbox) => outbox.transaction((tx) => fire(tx, Placed({ id: 1 })));

describe("an outbox's name", () => {
  it("must be usable without quotes, and equal its key", async () => {
    for (const name of ["", "eu west", "-eu", "a:b", "{eu}"]) assert.throws(() => open(name), /name/);
    await using eu = open("eu");
    await using unnamed = open(undefined);
    assert.throws(() => createHealthApp({ us: eu }), /under the key "us" is named "eu"/);
    assert.throws(() => createDashboard({ eu, us: unnamed }, { token: TOKEN }), /under the key "us" has no name/);
    await assert.rejects(runRelay([eu] as never), /as an object by name/);
    await assert.rejects(runRelay({ eu, us: {} as never }), /"us" is not an outbox/);
  });

  it("reaches every kind of receiver, and the commands that a check suggests", async () => {
    const seen: Record<string, string | undefined> = {};
    const note = (_: unknown, ctx: { receiverKey: string; outboxName?: string | undefined }) =>
      void (seen[ctx.receiverKey] = ctx.outboxName);
    await using eu = open("eu", {
      receivers: [
        broken,
        receiver(Placed, "durable", note),
        receiver(Placed, "inline", note, { mode: "inline" }),
        receiver(Placed, "batch", note, { batch: { max: 2 } }),
      ],
    });
    await place(eu);
    await deliverPending(eu);
    assert.deepEqual(seen, { durable: "eu", inline: "eu", batch: "eu" });
    assert.match(JSON.stringify(await checkOutbox(eu)), /`owed requeue \S+ --receiver \S+ --outbox eu`/);
  });

  it("is in its log records, and not in those of an outbox that its receiver uses", async () => {
    const logs = await recordLogs();
    await using unnamed = open(undefined, {
      receivers: [receiver(Placed, "inner", (_, ctx) => ctx.log.info("inner"), { mode: "inline" })],
    });
    const outer = receiver(Placed, "outer", async (_, ctx) => {
      await place(unnamed);
      ctx.log.info("order {id}", { id: 1 });
    });
    await using eu = open("eu", { receivers: [outer, broken] });
    await place(eu);
    await deliverPending(eu);
    assert.deepEqual(logs.lines("info", "receiver"), ["inner", "[eu] order 1"]);
    const [dead] = logs.records.filter(({ properties }) => properties.receiver === "mail");
    assert.deepEqual([dead!.properties.outbox, String(dead!.message[0]).slice(0, 5)], ["eu", "[eu] "]);
  });

  it("keeps a task from another outbox that has a delivery with the same id", async () => {
    const jobs: { message: TaskMessage; jobId: string }[] = [];
    const tasks = bullmqTasks({ add: (_, message, { jobId }) => Promise.resolve(jobs.push({ message, jobId })) });
    const ran: (string | undefined)[] = [];
    const receivers = [receiver(Placed, "render", (_, ctx) => void ran.push(ctx.outboxName), { site: "task" })];
    await using eu = open("eu", { tasks, receivers });
    await using us = open("us", { tasks, receivers });
    await using unnamed = open(undefined, { tasks, receivers });
    for (const outbox of [eu, us, unnamed]) await place(outbox).then(() => deliverPending(outbox));
    const [ofEu, ofUs, old] = jobs.map(({ message }) => message) as [TaskMessage, TaskMessage, TaskMessage];
    assert.deepEqual([ofEu.outbox, ofUs.deliveryId, "outbox" in old], ["eu", ofEu.deliveryId, false]);
    assert.equal(jobs[0]!.jobId, `${ofEu.deliveryId}-${ofEu.claimedAt}-eu`);

    for (const wrong of [us, unnamed]) {
      await assert.rejects(deliverTask(wrong, ofEu), { name: "TaskRefused", message: /belongs to outbox "eu"/ });
    }
    assert.equal(await deliverTask(eu, old), null);
    assert.deepEqual(ran, []);
    const { outbox: _, ...beforeNaming } = ofUs;
    await deliverTask(eu, ofEu);
    await deliverTask(us, beforeNaming);
    await deliverTask(unnamed, { ...old, outbox: "named-by-a-newer-relay" });
    assert.deepEqual(ran, ["eu", "us", undefined]);
  });
});

describe("an outbox on a SQLite file", () => {
  it("refuses a transaction on another file", async () => {
    await using cleanup = new AsyncDisposableStack();
    const shard = (): Shard => {
      const client = createClient({ url: cleanup.use(temporaryFile()).url, timeout: 5000 });
      cleanup.defer(() => client.close());
      return {
        storage: libsqlStorage(client),
        async begin(work) {
          const trx = await client.transaction("write");
          await work(trx).then(() => trx.commit()).finally(() => trx.close());
        },
      };
    };
    await assertJoinsOwnDatabase(shard(), shard());
  });
});

describe("a record of outboxes", () => {
  it("is delivered and probed while one cannot start, which is served once it can", async () => {
    await using file = temporaryFile();
    await using eu = open("eu", { storage: libsqlStorage(() => queuedClient(createClient({ url: file.url }))) });
    await using us = open("us");
    const stop = new AbortController();
    const health = createHealthApp({ eu, us }, { token: TOKEN, signal: stop.signal, timeout: { minutes: 1 } });
    const ask = async (path: string, init?: RequestInit) => {
      const response = await health.request(path, init);
      return { code: response.status, ...await response.json() };
    };
    await place(us);
    const pass = await ask("/deliver", { method: "POST", headers: { authorization: `Bearer ${TOKEN}` } });
    assert.deepEqual([pass.code, pass.outboxes.eu.status, pass.outboxes.us.counts.succeeded], [503, "unavailable", 1]);

    const relay = runRelay({ eu, us }, { signal: stop.signal });
    await place(us);
    await waitFor(async () => (await outboxHealth(us)).owed === 0, { what: "delivery in us" });
    const ready = await ask("/readyz");
    assert.deepEqual([ready.code, ready.status, ready.outboxes.us], [200, "degraded", { status: "ready" }]);
    const paths = ["/livez", "/readyz?outbox=eu", "/readyz?outbox=us", "/readyz?outbox=asia", "/metrics?outbox=asia"];
    assert.deepEqual(await Promise.all(paths.map(async (path) => (await ask(path)).code)), [200, 503, 200, 404, 404]);

    const metrics = (await (await health.request("/metrics")).text()).split("\n");
    assert.deepEqual(metrics.filter((line) => /\bowed_up\b/.test(line)).slice(1), [
      "# TYPE owed_up gauge",
      'owed_up{outbox="eu"} 0',
      'owed_up{outbox="us"} 1',
    ]);
    assert.deepEqual(metrics.filter((line) => /^owed/.test(line) && !line.includes('outbox="')), []);

    await eu.storage.migrate();
    await place(eu);
    await waitFor(async () => (await outboxHealth(eu)).owed === 0, { what: "delivery in eu" });
    assert.equal((await ask("/readyz")).status, "ready");
    stop.abort();
    assert.equal((await relay).succeeded, 2);
    assert.equal((await ask("/readyz")).status, "draining");
  });

  it("fails every outbox's probes when one relay's error has stopped them all", async () => {
    await using eu = open("eu");
    await using us = open("us");
    let ready = 0;
    await assert.rejects(
      runRelay({ eu, us }, { onReady: () => assert.ok(++ready < 2, "second relay") }),
      /second relay/,
    );
    const health = createHealthApp({ eu, us });
    for (const path of ["/livez?outbox=eu", "/livez?outbox=us", "/readyz"]) {
      assert.equal((await health.request(path)).status, 503, path);
    }
  });

  it("stops all relays for an error of onReady", async () => {
    await using eu = open("eu");
    await using us = open("us");
    let calls = 0;
    const onReady = () => ++calls === 2 ? Promise.reject(new Error("not today")) : undefined;
    await assert.rejects(runRelay({ eu, us }, { onReady }), /not today/);
  });

  it("has a dashboard that stays within the chosen outbox", async () => {
    await using eu = open("eu", { receivers: [broken] });
    await using us = open("us", { receivers: [broken] });
    for (const outbox of [eu, us]) await place(outbox).then(() => deliverPending(outbox));
    const dashboard = createDashboard({ eu, us }, { token: TOKEN });
    const send = (query: string, body?: URLSearchParams, authorization = `Bearer ${TOKEN}`) =>
      dashboard(
        new Request(`http://localhost/${query.replaceAll("&amp;", "&")}`, {
          headers: { authorization, "sec-fetch-site": "same-origin" },
          ...body && { method: "POST", body },
        }),
      );

    assert.equal((await send("?page=workers")).headers.get("location"), "?page=workers&outbox=eu");
    for (const query of ["?outbox=asia", "?outbox=eu&outbox=us"]) assert.equal((await send(query)).status, 404);
    assert.doesNotMatch(await (await send("?outbox=asia", undefined, "")).text(), /\beu\b/);
    const signedIn = await send("?page=sign-in", new URLSearchParams({ token: TOKEN, next: "?outbox=us" }), "");
    assert.equal(signedIn.headers.get("location"), "?outbox=us");
    for (const page of ["overview", "failures", "deliveries", "delivery&id=1", "events", "erase", "nowhere"]) {
      const markup = await (await send(`?outbox=us&page=${page}`)).text();
      assert.match(markup, /<option selected>us</);
      for (const [, url] of markup.matchAll(/(?:href|action)="([^#"][^"]*)"/g)) {
        assert.deepEqual(new URLSearchParams(url!.replaceAll("&amp;", "&")).getAll("outbox"), ["us"], url!);
      }
      for (const [form] of markup.matchAll(/<form(?![^>]*action=).*?<\/form>/gs)) {
        assert.equal(form.match(/name="outbox"/g)?.length, 1, form);
      }
    }

    const confirm = (await (await send("?outbox=us&page=requeue&receiver=mail")).text()).split('method="post"').at(-1)!;
    const fields = [...confirm.matchAll(/name="(count|preview\w*)" value="([^"]*)"/g)].map((match) => match.slice(1));
    const form = new URLSearchParams([...fields, ["outbox", "eu"]]);
    assert.equal((await send("?page=requeue&receiver=mail", form)).status, 400);
    assert.equal((await send("?outbox=eu&page=requeue&receiver=mail", form)).status, 403);
    const done = await send(/action="([^"]*)"/.exec(confirm)![1]!, form);
    assert.match(done.headers.get("location")!, /done=requeue&count=1&outbox=us$/);
    assert.deepEqual([(await outboxHealth(eu)).dead, (await outboxHealth(us)).dead], [1, 0]);
  });
});

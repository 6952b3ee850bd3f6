import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  attributed,
  createOutbox,
  deliverPending,
  erase,
  event,
  fire,
  listPauses,
  type Outbox,
  outboxHealth,
  pause,
  PermanentFailure,
  receiver,
} from "../../../mod.ts";
import { testOutbox } from "../../../src/testing/mod.ts";
import { backgroundWork } from "../../support/relay.ts";
import { type Backend, openBackend } from "./backends.ts";
import { clientOf, DISTANT_BACKOFF, openForm } from "./fixture.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const Joined = event<{ email: string }>("user.joined", { key: ({ email }) => `user-${email}`, private: ["email"] });
const EMAILS = ["ann@mail.example", "bob@mail.example"];

/** Each user has a blocked key and a failing target, and Ann's is paused. The errors are as 0.9.0 stored them. */
async function openUsers(backend: Backend) {
  const cleanup = new AsyncDisposableStack();
  const { storage, query, table } = cleanup.use(await openBackend(backend));
  const receivers = [
    receiver(Joined, "crm", () => Promise.reject(new PermanentFailure("no")), { ordered: true, onDead: "block" }),
    receiver(Joined, "mail", () => Promise.reject(new Error("no")), {
      targets: ({ email }) => [email],
      backoff: DISTANT_BACKOFF,
    }),
  ];
  const outbox = cleanup.use(testOutbox({ storage, receivers }));
  for (const email of [...EMAILS, ...EMAILS]) {
    const scope = { actor: email, actorLabel: email, correlationId: email };
    await attributed(scope, () => outbox.transaction((tx) => fire(tx, Joined({ email }))));
  }
  await deliverPending(outbox);
  // Other processes learn from its declarations that the event has private fields.
  await backgroundWork(outbox);
  await pause(outbox, { receiver: "mail", target: EMAILS[0]! });
  await query(`update ${table("deliveries")} set last_error = 'Error: amqp://ann:hush@mq/?key=hush', failures = null
    where last_error is not null`);
  return { outbox, storage, [Symbol.asyncDispose]: () => cleanup.disposeAsync() };
}

/** Follows the links from the overview, once for each page with each set of fields. Returns the markup by query. */
async function crawl(outbox: Outbox): Promise<Map<string, string>> {
  const { get } = clientOf(outbox, { authorize: () => ({ actor: "ops" }) });
  const pages = new Map<string, string>();
  const queries = new Map([["overview", "overview"]]);
  let cookie = "";
  for (const query of queries.values()) {
    const response = await get(query, { cookie });
    cookie ||= response.headers.get("set-cookie")?.split(";")[0] ?? "";
    const markup = await response.text();
    assert.equal(response.status, 200, `${query}: ${markup}`);
    pages.set(query, markup);
    for (const [, href] of markup.matchAll(/<a [^>]*href="\?page=([^"]+)"/g)) {
      const next = href!.replaceAll("&amp;", "&");
      const shape = next.replaceAll(/(?<!&receiver|^receiver&key)=[^&]*/g, "");
      if (!queries.has(shape)) queries.set(shape, next);
    }
  }
  return pages;
}

function assertNothingLeaks(pages: ReadonlyMap<string, string>, expected: readonly string[]): void {
  for (const [query, markup] of pages) assert.doesNotMatch(markup, /mail\.example|hush/i, query);
  const masked = [...pages].filter(([, markup]) => markup.includes("[private]#")).map(([query]) => query.split("&")[0]);
  assert.deepEqual(expected.filter((page) => !masked.includes(page)), []);
}

export function privacyTests(backend: Backend): void {
  describe(`private values and secrets in the dashboard on ${backend}`, () => {
    const lists = ["overview", "receiver", "failures", "deliveries", "delivery", "targets", "events", "event", "flow"];

    it("are on no page, link or form", async () => {
      await using users = await openUsers(backend);
      assertNothingLeaks(await crawl(users.outbox), [...lists, "unblock", "erase", "resumeTarget", "cancel"]);
    });

    it("are hidden by a dashboard that does not declare the event", async () => {
      await using users = await openUsers(backend);
      await using stranger = createOutbox({ storage: users.storage, receivers: [] });
      assertNothingLeaks(await crawl(stranger), lists);
    });

    it("are hidden in a pause that outlasts its deliveries, which can be resumed", async () => {
      await using users = await openUsers(backend);
      const { outbox } = users;
      await erase(outbox, { key: `user-${EMAILS[0]}` });
      assertNothingLeaks(await crawl(outbox), ["overview", "targets", "resumeTarget"]);
      const target = encodeURIComponent((await listPauses(outbox))[0]!.target!);
      await (await openForm(outbox, `resumeTarget&receiver=mail&target=${target}`))();
      assert.deepEqual(await listPauses(outbox), []);
    });

    it("are not needed to search, unblock or erase", async () => {
      await using users = await openUsers(backend);
      const { outbox, storage } = users;
      const { get, read } = clientOf(outbox, { authorize: () => ({ actor: "ops" }) });
      const shown = await read(`event&id=${(await backendOf(storage).findEvents({}))[0]!.id}`);
      const masked = (field: string) => encodeURIComponent(new RegExp(`\\S*#${field}:[\\w/-]+`).exec(shown)![0]);
      const pages = { key: "events", target: "deliveries", correlationId: "flow", actor: "event" };
      for (const [field, page] of Object.entries(pages)) {
        const query = (await get(`search&q=${masked(field)}`)).headers.get("location")!.replace("?page=", "");
        assert.equal(query.split("&")[0], page);
        assert.match(await read(query), /user\.joined/);
      }
      assert.match(await (await openForm(outbox, `unblock&receiver=crm&key=${masked("key")}`))(), /Skipped 1 dead/);
      assert.equal((await outboxHealth(outbox)).blockedKeys, 1);
      assert.match(await (await openForm(outbox, `erase&key=${masked("key")}`))(), /Erased 6 records/);
      assert.deepEqual((await backendOf(storage).findEvents({})).flatMap(({ actor }) => actor ?? []), [
        EMAILS[1],
        EMAILS[1],
      ]);
      assert.match(await read(`events&key=${masked("key")}`, 400), /give the key itself/);
      assert.match(await read(`flow&id=${masked("correlationId")}`, 400), /was erased or removed/);
    });
  });
}

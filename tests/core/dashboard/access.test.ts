import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { configure, reset } from "@logtape/logtape";
import FakeTimers from "@sinonjs/fake-timers";
import { fire, listPauses, receiver } from "../../../mod.ts";
import { ACTIONS } from "../../../src/dashboard/actions/mod.ts";
import { createDashboard } from "../../../src/dashboard/mod.ts";
import { clientOf, openForm, openShop, Placed, TOKEN } from "../../suite/dashboard/fixture.ts";

const open = () => openShop("libsql", [receiver(Placed, "mail", () => {}, { targets: () => ["acme"] })]);
const PAUSE = "pause&receiver=mail";
const authorize = () => ({ actor: "ops" });

describe("dashboard access", () => {
  it("requires exactly one valid means of authorization", async () => {
    await using shop = await open();
    for (
      const options of [{}, { token: "" }, { token: "short" }, { token: TOKEN, authorize }, {
        authorize,
        origins: ["x"],
      }]
    ) {
      assert.throws(() => createDashboard(shop.outbox, options), /^TypeError: Cannot .* the dashboard/);
    }
  });

  it("shows and changes nothing without the token", async () => {
    await using shop = await open();
    const client = clientOf(shop.outbox, { token: TOKEN });
    for (const page of ["", "failures", "events", "search", "unknown"]) await client.read(page, 401);
    assert.equal((await client.post(PAUSE, "count=1")).status, 401);
    assert.equal((await client.post("sign-in", "token=wrong")).headers.get("set-cookie"), null);
    assert.equal((await client.get("", { authorization: "Bearer wrong" })).status, 401);
    assert.deepEqual(await listPauses(shop.outbox), []);
    assert.equal((await client.post(PAUSE, "count=1", { authorization: `Bearer ${TOKEN}` })).status, 303);
  });

  it("accepts a session until it is altered, expires or the token changes", async () => {
    await using shop = await open();
    const headers = { origin: "https://localhost" };
    const response = await clientOf(shop.outbox, { token: TOKEN }).post(
      "sign-in",
      `token=${TOKEN}&name=ops&next=//other`,
      headers,
    );
    assert.match(response.headers.get("location")!, /^\?/);
    const [cookie = "", ...attributes] = response.headers.get("set-cookie")!.split("; ");
    assert.deepEqual(attributes, ["Max-Age=43200", "Path=/", "HttpOnly", "Secure", "SameSite=Lax"]);
    const status = async (cookie: string, token = TOKEN) =>
      (await clientOf(shop.outbox, { token }).get("", { cookie })).status;
    assert.equal(await status(cookie), 200);
    assert.equal(await status(cookie.replace("=", "=A")), 401);
    assert.equal(await status(cookie, `${TOKEN}-2`), 401);
    const clock = FakeTimers.install({ now: Date.now() + 43_200_000, toFake: ["Date"] });
    assert.equal(await status(cookie).finally(() => clock.uninstall()), 401);
  });

  it("stays closed unless the hook returns a user", async () => {
    await using shop = await open();
    for (const access of [false, null, undefined, true, {}]) {
      await clientOf(shop.outbox, { authorize: () => access as false }).read("", 403);
    }
    await clientOf(shop.outbox, { authorize: () => Response.redirect("http://localhost/login") }).read("", 302);
    const broken = clientOf(shop.outbox, { authorize: () => Promise.reject(new Error("secret")) });
    assert.doesNotMatch(await broken.read("", 500), /secret/);
  });

  it("hides and denies actions when read-only", async () => {
    await using shop = await open();
    const id = await fire(shop.outbox, Placed({ id: "a" }));
    for (const options of [{ authorize, readOnly: true }, { authorize: () => ({ actor: "ops", readOnly: true }) }]) {
      const client = clientOf(shop.outbox, options);
      assert.doesNotMatch(await client.read("receiver&key=mail"), /Pause/);
      for (const query of ["deliveries", "delivery&id=1", "targets", `event&id=${id}`]) {
        const markup = await (await client.get(query)).text();
        assert.match(markup, /acme/, query);
        assert.doesNotMatch(
          markup,
          new RegExp(`(page=|value=")(${Object.keys(ACTIONS).join("|")})\\b|checkbox`),
          query,
        );
      }
      for (const action of Object.keys(ACTIONS)) {
        assert.equal((await client.post(`${action}&receiver=mail`, "count=1")).status, 403);
      }
    }
  });

  it("accepts forms only from its public origin", async () => {
    await using shop = await open();
    const client = clientOf(shop.outbox, { authorize, origins: ["http://listed.test/"] });
    const cases: [Record<string, string>, number][] = [
      [{}, 403],
      [{ origin: "null" }, 403],
      [{ origin: "http://localhost:81" }, 403],
      [{ origin: "http://other.test", "x-forwarded-host": "ops.test" }, 403],
      [{ origin: "http://localhost", "sec-fetch-site": "same-site" }, 403],
      [{ origin: "https://ops.test", "sec-fetch-site": "same-origin" }, 303],
      [{ origin: "http://ops.test", "x-forwarded-host": "ops.test, inner" }, 303],
      [{ origin: "http://listed.test" }, 303],
    ];
    for (const [headers, status] of cases) {
      const response = await client.post(PAUSE, "count=1", headers);
      assert.equal(response.status, status, JSON.stringify(headers));
      assert.equal((await listPauses(shop.outbox)).length, status === 403 ? 0 : 1);
      assert.match(response.headers.get("content-security-policy")!, /^default-src 'none'/);
      assert.equal(response.headers.get("cache-control"), "no-store");
    }
  });

  it("logs actions with their actor, but not previews or erased subjects", async () => {
    await using shop = await open();
    const entries: unknown[] = [];
    await configure({
      reset: true,
      sinks: { list: ({ properties }) => void entries.push(properties) },
      loggers: [{ category: ["owed", "dashboard"], sinks: ["list"] }, { category: ["logtape", "meta"], sinks: [] }],
    });
    await using _logging = { [Symbol.asyncDispose]: reset };
    await shop.read(PAUSE);
    await shop.post(PAUSE, "count=1&reason=outage");
    assert.deepEqual(entries, [{
      actor: "ops",
      action: "pause",
      selection: { receiver: "mail" },
      reason: "outage",
      count: 1,
    }]);
    await fire(shop.outbox, Placed({ id: "customer-7" }));
    await (await openForm(shop.outbox, "erase&key=customer-7"))();
    await shop.post("erase&actor=customer-7", "count=1");
    assert.equal(entries.length, 3);
    assert.doesNotMatch(JSON.stringify(entries), /customer-7/);
  });
});

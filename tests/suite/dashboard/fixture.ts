import assert from "node:assert/strict";
import { event, type Outbox, type Receiver } from "../../../mod.ts";
import { createDashboard, type CreateDashboardOptions } from "../../../src/dashboard/mod.ts";
import { testOutbox } from "../../../src/testing/mod.ts";
import { type Clock, systemClock } from "../../../src/util/clock.ts";
import { type Backend, openBackend } from "./backends.ts";

export const TOKEN = "correct-horse-battery";
export const Placed = event<{ id: string; card?: string }>("order.placed", { key: ({ id }) => id, private: ["card"] });
/** Jitter picks any delay up to the base, so the base must dwarf a test's run time. */
export const DISTANT_BACKOFF = { base: { days: 24 }, cap: { days: 24 } };

/** A migrated outbox and a client for its dashboard. */
export async function openShop(backend: Backend, receivers: Receiver[], clock: Clock = systemClock) {
  const cleanup = new AsyncDisposableStack();
  const { storage } = cleanup.use(await openBackend(backend));
  const outbox = cleanup.use(testOutbox({ storage, receivers, events: [Placed], clock }));
  const client = clientOf(outbox, { authorize: () => ({ actor: "ops" }) });
  return { outbox, ...client, [Symbol.asyncDispose]: () => cleanup.disposeAsync() };
}

/** Calls the handler directly, without a socket. */
export function clientOf(outbox: Outbox, options: CreateDashboardOptions) {
  const dashboard = createDashboard(outbox, options);
  const url = (query: string) => `http://localhost/admin?page=${query}`;
  const get = (query: string, headers: HeadersInit = {}) => dashboard(new Request(url(query), { headers }));
  return {
    get,
    post: (query: string, body: string, headers: HeadersInit = { origin: "http://localhost" }) =>
      dashboard(new Request(url(query), { method: "POST", body, headers })),
    /** A page's text without its tags. */
    async read(query: string, status = 200, headers: HeadersInit = {}) {
      const response = await get(query, headers);
      const text = await textOf(response);
      assert.equal(response.status, status, `${query}: ${text}`);
      return text;
    },
  };
}

/** A response's text without its tags. */
export async function textOf(response: Response): Promise<string> {
  return (await response.text()).replaceAll(/(<[^>]*>|\s)+/g, " ");
}

/** Opens an action's form. The returned function submits it to another dashboard, and reads the resulting page. */
export async function openForm(outbox: Outbox, query: string): Promise<() => Promise<string>> {
  const replica = () => clientOf(outbox, { authorize: () => ({ actor: "ops" }) });
  const page = await replica().get(query);
  const headers = { origin: "http://localhost", cookie: page.headers.get("set-cookie")?.split(";")[0] ?? "" };
  const markup = (await page.text()).split("<main")[1]!;
  const form = new URLSearchParams({ reason: "a test" });
  for (const [, name, value] of markup.matchAll(/type="hidden" name="(\w+)" value="([^"]*)"/g)) form.set(name!, value!);
  return async () => {
    const response = await replica().post(query, String(form), headers);
    assert.equal(response.status, 303, await textOf(response));
    return await replica().read(response.headers.get("location")!.replace("?page=", ""), 200, headers);
  };
}

/** Exactly-once writes on a server, whose cases take every connection of a pool, or cut one. */
import assert from "node:assert/strict";
import { type TcpProxy, tcpProxy } from "../../../support/tcp_proxy.ts";
import type { OpenDatabase } from "../../storage/harness.ts";
import type { Cases } from "../given.ts";
import { deliverWarm, succeededOnce } from "../warm_relay.ts";
import { waitingCases } from "./exactly_once.ts";

/** How many connections the storage's transactions must have for these cases. Two receivers could hold one each. */
export const POOL_SIZE = 3;

const proxies = new WeakMap<OpenDatabase, TcpProxy>();

/** Opens a database whose first storage reaches the server through a proxy. `open` gets the proxy's URL. */
export async function behindProxy(url: string, open: (url: string) => Promise<OpenDatabase>): Promise<OpenDatabase> {
  await using stack = new AsyncDisposableStack();
  const proxy = stack.use(await tcpProxy(url));
  const opened = stack.use(await open(proxy.url));
  const cleanup = stack.move();
  const database = { ...opened, [Symbol.asyncDispose]: () => cleanup.disposeAsync() };
  proxies.set(database, proxy);
  return database;
}

/** For a database that {@linkcode behindProxy} opened. */
export const smallPoolCases: Cases = {
  ...waitingCases("a connection", POOL_SIZE),

  "a transaction that is cut as it opens is opened again, unnoticed by the handler": async (given) => {
    // The relay's other requests bypass the proxy, so that none of them is cut instead.
    const storage = given.changed(
      { acknowledge: (...args) => given.storage.acknowledge(...args) },
      given.database.second,
    );
    const proxy = proxies.get(given.database)!;
    let sentBeforeCut = Infinity;
    const result = await deliverWarm(given, async (ctx, warm) => {
      // Any request, since a prepared BEGIN would not show its text.
      if (warm.runs === 1) proxy.loseAnswerTo(/./s, "cut");
      sentBeforeCut = proxy.sent.length;
      await given.note((await ctx.transaction()).client, "written");
    }, { storage });
    assert.deepEqual(result, succeededOnce("written"));
    assert.ok(proxy.sent.length > sentBeforeCut, "The transaction bypassed the proxy");
  },
};

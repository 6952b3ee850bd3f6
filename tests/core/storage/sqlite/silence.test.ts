import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { inspect } from "node:util";
import { createClient, type Transaction } from "@libsql/client";
import { consumer, type ConsumerContext, handle, receiveMessage, retryParked } from "../../../../mod.ts";
import { message, OrderPlaced } from "../../../suite/consuming/samples.ts";
import { DatabaseUnreachable, OutcomeUnknown } from "../../../../src/errors.ts";
import { RemoteLibsql } from "../../../../src/storage/sqlite/drivers/libsql_remote.ts";
import { Database } from "../../../../src/storage/sqlite/connection/database.ts";
import { SqliteStorage } from "../../../../src/storage/sqlite/storage.ts";
import type { Backend } from "../../../../src/storage/contract/backend.ts";
import { aDelivery, anEvent, range, succeeded } from "../../../suite/storage/samples.ts";
import { type TemporaryFile, temporaryFile } from "../../../support/databases.ts";
import { type HranaServer, startHrana } from "../../../support/hrana_server.ts";
import { type TcpProxy, tcpProxy } from "../../../support/tcp_proxy.ts";
import { recovers, timingOut } from "../../../support/manual_time.ts";
import { waitFor } from "../../../support/wait_for.ts";
import { claim, fire } from "./given.ts";
import { monitorQueries } from "../../../../src/operations/monitor/queries.ts";

/** A storage on a server that can be silenced, and another one that goes past the proxy. */
class Given implements AsyncDisposable {
  readonly server: HranaServer;
  readonly proxy: TcpProxy;
  readonly storage: Backend<Transaction>;
  readonly aside: Backend;
  readonly #closes: (() => PromiseLike<void>)[];

  constructor(file: TemporaryFile, server: HranaServer, proxy: TcpProxy) {
    this.server = server;
    this.proxy = proxy;
    const make = () => createClient({ url: proxy.url });
    this.storage = storageOf(() => new RemoteLibsql(make(), { recreate: make }));
    this.aside = storageOf(() => new RemoteLibsql(createClient({ url: server.url })));
    this.#closes = [
      () => this.storage.close(),
      () => this.aside.close(),
      () => proxy[Symbol.asyncDispose](),
      () => server[Symbol.asyncDispose](),
      () => file[Symbol.asyncDispose](),
    ];
  }

  static async migrated(): Promise<Given> {
    const file = temporaryFile();
    const server = await startHrana(file.path);
    const given = new Given(file, server, await tcpProxy(server.url));
    await given.storage.migrate();
    return given;
  }

  /** Asserts that the storage recovers with the network. */
  async worksAgain(): Promise<void> {
    this.proxy.heal();
    this.server.expireStreams();
    // The runtime pools connections, and a silenced one fails only on its next use.
    await recovers(() => this.storage.queries(monitorQueries).health(), "an answer");
    await recovers(() => fire(this.storage), "a transaction");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const close of this.#closes) await close();
  }
}

function storageOf(make: () => RemoteLibsql<Transaction>): Backend<Transaction> {
  const database = new Database(make, { prefix: "owed_", storage: "libSQL", address: "the server" });
  return new SqliteStorage("libSQL", database, true);
}

async function insert(storage: Backend, tx: Parameters<Backend["append"]>[0]): Promise<void> {
  const event = anEvent();
  await storage.append(tx, [event], [aDelivery(event)]);
}

describe("libSQL: an unresponsive server", () => {
  const verbs: Record<string, (storage: Backend) => Promise<unknown>> = {
    "a read": (storage) => storage.queries(monitorQueries).health(),
    "a claim": (storage) => claim(storage),
    "a transaction": (storage) => fire(storage),
    "a migration": (storage) => storage.migrate(),
  };
  for (const [name, verb] of Object.entries(verbs)) {
    it(`times out in ${name} and is used again after recovery`, async () => {
      await using given = await Given.migrated();
      given.proxy.stall();
      await assert.rejects(timingOut(verb(given.storage)), (error: Error) => {
        assert.ok(error instanceof DatabaseUnreachable, String(error));
        assert.match(error.message, /the server/);
        return true;
      });
      await given.worksAgain();
    });
  }

  it("does not make each queued writer wait for its own timeout", async () => {
    await using given = await Given.migrated();
    given.proxy.stall();
    const timeouts = new Set<unknown>();
    for (const result of await timingOut(Promise.allSettled(range(20).map(() => fire(given.storage))))) {
      assert.ok(result.status === "rejected" && result.reason instanceof DatabaseUnreachable);
      timeouts.add(result.reason.cause);
    }
    assert.ok(timeouts.size < 10, `${timeouts.size} timeouts for 20 writers`);
    await given.worksAgain();
  });

  for (const [how, owed] of [["mute", 1], ["silence", 0]] as const) {
    it(`reports an unknown outcome at COMMIT (${owed} committed)`, async () => {
      await using given = await Given.migrated();
      let sentBefore: number | undefined;
      const work = given.storage.transaction(async (tx) => {
        await insert(given.storage, tx);
        given.proxy[how]();
        sentBefore = given.proxy.sent.length;
      });
      await waitFor(
        async () =>
          sentBefore !== undefined && given.proxy.sent.length > sentBefore &&
          (await given.aside.queries(monitorQueries).health()).owed === owed,
        { what: "the commit" },
      );
      await assert.rejects(timingOut(work), (error: Error) => {
        assert.ok(error instanceof OutcomeUnknown && error instanceof DatabaseUnreachable, String(error));
        assert.match(
          error.message,
          /Cannot write to the database for certain: .*the server.* may have been committed or not/,
        );
        return true;
      });
      assert.equal((await given.aside.queries(monitorQueries).health()).owed, owed);
    });
  }

  it("reports an unknown outcome on a disconnect at COMMIT", async () => {
    await using given = await Given.migrated();
    const work = given.storage.transaction(async (tx) => {
      await insert(given.storage, tx);
      given.proxy.mute();
    });
    await waitFor(async () => (await given.aside.queries(monitorQueries).health()).owed === 1, { what: "the commit" });
    given.proxy.cut("reset");
    await assert.rejects(work, OutcomeUnknown);
  });

  it("has a known outcome if lost before COMMIT", async () => {
    await using given = await Given.migrated();
    const refused = async () => {
      const error: unknown = await given.storage.queries(monitorQueries).health().then(
        () => undefined,
        ({ cause }) => cause,
      );
      return /refused|Unable to connect/i.test(inspect(error));
    };
    const work = given.storage.transaction(async (tx) => {
      await insert(given.storage, tx);
      await given.proxy[Symbol.asyncDispose]();
      // A connection that the runtime has kept could be taken for one on which the COMMIT was sent.
      await waitFor(refused, { what: "no connection" });
    });
    await assert.rejects(
      work,
      (error) => error instanceof DatabaseUnreachable && !(error instanceof OutcomeUnknown),
    );
  });

  it("fails the open transaction and lets the next one start", async () => {
    await using given = await Given.migrated();
    const silenced = Promise.withResolvers<void>();
    const work = given.storage.transaction(async (tx) => {
      given.proxy.silence();
      silenced.resolve();
      await tx.client.execute("select 1");
    });
    await silenced.promise;
    await assert.rejects(timingOut(work), (error) => !(error instanceof OutcomeUnknown));
    await given.worksAgain();
  });

  for (const redelivered of [false, true]) {
    it(`an outage during a handler's statement uses no attempt ${redelivered ? "under a claim" : "on arrival"}`, async () => {
      await using file = temporaryFile();
      await using server = await startHrana(file.path);
      let isDown = false;
      const gateway = async (request: Request) => {
        if (isDown) return new Response("", { status: 503 });
        const body = request.method === "POST" ? await request.arrayBuffer() : null;
        return await fetch(request.url, { method: request.method, headers: [...request.headers], body });
      };
      const storage = storageOf(() => new RemoteLibsql(createClient({ url: server.url, fetch: gateway })));
      await using _ = { [Symbol.asyncDispose]: () => storage.close() };
      await storage.migrate();
      const attempts: number[] = [];
      const handler = handle(OrderPlaced, async (_, ctx: ConsumerContext<Transaction>) => {
        isDown = attempts.push(ctx.attempt) === 1;
        await ctx.client.execute("select 1").finally(() => isDown = false);
      });
      const billing = consumer("billing", {
        storage,
        lease: { milliseconds: 300 },
        handlers: { "order.placed": handler },
      });
      const sent = message({ redelivered });
      const run = async () => redelivered ? (await retryParked(billing))[0] : await receiveMessage(billing, sent);
      await assert.rejects(receiveMessage(billing, sent), DatabaseUnreachable);
      // The rollback never reached the server, which ends the transaction once it is idle.
      server.expireStreams();
      assert.equal(await waitFor(run, { what: "the next attempt" }), "processed");
      assert.deepEqual(attempts, [1, 1]);
    });
  }

  it("counts as an outage while a receiver's transaction finishes", async () => {
    await using given = await Given.migrated();
    await fire(given.storage);
    const [row] = await claim(given.storage);
    const opened = await given.storage.acknowledge(row!.fence, { timeoutMs: 60_000 });
    given.proxy.silence();
    await assert.rejects(timingOut(opened!.finish(succeeded)), DatabaseUnreachable);
    await timingOut(opened!.abandon());
  });
});

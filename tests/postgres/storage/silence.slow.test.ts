import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Pool } from "pg";
import { DatabaseUnreachable, OutcomeUnknown } from "../../../src/errors.ts";
import { Connections } from "../../../src/storage/postgres/connection/connections.ts";
import { PostgresStorage } from "../../../src/storage/postgres/storage.ts";
import type { ClaimedDelivery } from "../../../src/storage/contract/records.ts";
import type { Acknowledgement, Backend } from "../../../src/storage/contract/backend.ts";
import { runWrite } from "../../../src/storage/postgres/run_transaction.ts";
import { aDelivery, anEvent, succeeded } from "../../suite/storage/samples.ts";
import { type FreshSchema, freshSchema, postgresUrls } from "../../support/databases.ts";
import { drivers, GivenSchema } from "./given.ts";
import { ofEachPostgresJs } from "../../support/postgresjs.ts";
import { type TcpProxy, tcpProxy } from "../../support/tcp_proxy.ts";
import { timingOut } from "../../support/manual_time.ts";
import { waitFor } from "../../support/wait_for.ts";
import { cancellationQueries } from "../../../src/storage/sql/queries/cancellation.ts";
import { replayQueries } from "../../../src/operations/replay/queries.ts";

const { version, url } = postgresUrls()[0]!;

const factories = {
  ...ofEachPostgresJs((postgres) => (url: string) => (options: object) =>
    postgres(url, { ...options, onnotice: () => {} })
  ),
  "pg": (url: string) => (options: object) => new Pool({ connectionString: url, ...options }),
};

/** A storage whose connections can be silenced, one row that is claimed, and a receiver's transaction for it. */
class Given implements AsyncDisposable {
  readonly #place: FreshSchema;
  readonly #proxy: TcpProxy;
  readonly #open: () => Backend;
  readonly #more: Backend[] = [];
  readonly storage: Backend;

  constructor(place: FreshSchema, proxy: TcpProxy, driver: keyof typeof factories) {
    this.#place = place;
    this.#proxy = proxy;
    this.#open = () => {
      const connections = new Connections<unknown>(factories[driver](proxy.url) as never, null, null);
      return new PostgresStorage(connections, place.schema);
    };
    this.storage = this.#open();
  }

  static async migrated(driver: keyof typeof factories): Promise<Given> {
    const given = new Given(await freshSchema(url), await tcpProxy(url), driver);
    await given.storage.migrate();
    return given;
  }

  async held(): Promise<ClaimedDelivery> {
    await this.fire();
    const receivers = [{ key: "stock.reserve", leaseMs: 60_000 }];
    const [held] = await this.storage.claim({ worker: "w", receivers, limit: 1 });
    return held!;
  }

  async acknowledge({ fence }: ClaimedDelivery): Promise<Acknowledgement> {
    return (await this.storage.acknowledge(fence, { timeoutMs: 60_000 }))!;
  }

  async fire(storage: Backend = this.storage): Promise<void> {
    const event = anEvent();
    await storage.transaction((tx) => storage.append(tx, [event], [aDelivery(event)]));
  }

  silence(): void {
    this.#proxy.silence();
  }

  /**
   * A storage that loses the response to its first COMMIT. Later commits are prepared, so the proxy cannot match them.
   */
  losingCommit(how: "silence" | "cut"): Backend {
    this.#proxy.loseAnswerTo(/\bcommit\b/i, how);
    const storage = this.#open();
    this.#more.push(storage);
    return storage;
  }

  cut(): void {
    this.#proxy.cut("reset");
  }

  async events(): Promise<number> {
    const { sql, schema } = this.#place;
    return (await sql`select 1 from ${sql(schema)}.events`).length;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const { sql, schema } = this.#place;
    // The server has not yet noticed that the client is gone.
    await sql`
      select pg_terminate_backend(pid) from pg_stat_activity
      where state like 'idle in transaction%' and query like ${`%${schema}%`} and pid <> pg_backend_pid()`;
    await this.#proxy[Symbol.asyncDispose]();
    await Promise.all([this.storage, ...this.#more].map((storage) => storage.close()));
    await this.#place[Symbol.asyncDispose]();
  }
}

for (const driver of drivers) {
  describe(`an unresponsive connection, Postgres ${version}, ${driver}`, () => {
    it("can be abandoned while the receiver runs, replacing the pool", async () => {
      await using given = await Given.migrated(driver);
      const opened = await given.acknowledge(await given.held());
      given.silence();
      await opened.abandon();
      await given.fire();
    });

    it("can be abandoned during finish, replacing the pool", async () => {
      await using given = await Given.migrated(driver);
      const opened = await given.acknowledge(await given.held());
      given.silence();
      const finished = opened.finish(succeeded).catch((error) => error instanceof DatabaseUnreachable ? "lost" : error);
      await opened.abandon();
      assert.equal(await finished, "lost");
      await given.fire();
    });

    it("times out in finish, replacing the pool", async () => {
      await using given = await Given.migrated(driver);
      const opened = await given.acknowledge(await given.held());
      given.silence();
      await assert.rejects(timingOut(opened.finish(succeeded)), DatabaseUnreachable);
      await given.fire();
    });

    for (const how of ["silence", "cut"] as const) {
      it(`reports an unknown outcome when the commit response is lost, by a ${how}`, async () => {
        await using given = await Given.migrated(driver);
        const firing = assert.rejects(given.fire(given.losingCommit(how)), (error) => {
          assert.ok(error instanceof OutcomeUnknown, String(error));
          assert.match(
            error.message,
            /^Cannot commit the transaction for certain: .* may have been committed or not; look/,
          );
          return true;
        });
        await waitFor(async () => await given.events() === 1, { what: "the commit" });
        await timingOut(firing);
        const [row] = await given.storage.findDeliveries({});
        const cancelling = assert.rejects(
          given.losingCommit(how).queries(cancellationQueries).cancel([row!.id], "no"),
          OutcomeUnknown,
        );
        const statusNow = async () => (await given.storage.findDeliveries({ deliveryId: row!.id }))[0]!.status;
        await waitFor(async () => await statusNow() === "cancelled", { what: "the second commit" });
        await timingOut(cancelling);
      });
    }

    it("a connection lost before the commit has a known outcome", async () => {
      await using given = await Given.migrated(driver);
      const lost = given.storage.transaction(async (tx) => {
        await given.storage.append(tx, [anEvent()], []);
        given.cut();
        // With a dedupe key, the append waits for its result.
        await given.storage.append(tx, [anEvent({ dedupeKey: "k" })], []);
      });
      await assert.rejects(lost, (error) => !(error instanceof OutcomeUnknown));
      assert.equal(await given.events(), 0);
    });
  });
}

for (const driver of drivers) {
  it(`a timed-out write does not run once a connection is free, Postgres ${version}, ${driver}`, async () => {
    await using given = await GivenSchema.migrated(url, driver, 1);
    await given.fire();
    const connections = new Connections<unknown>(given.client as never, null, null, 50);
    const storage = new PostgresStorage(connections, given.place.schema);
    const [row] = await given.storage.findDeliveries({});
    const busy = Promise.withResolvers<void>();
    const taken = Promise.withResolvers<void>();
    const occupied = given.begin(async (client) => {
      await given.say(client, "select 1");
      taken.resolve();
      await busy.promise;
    });
    await taken.promise;
    await assert.rejects(storage.queries(cancellationQueries).cancel([row!.id], "no"), DatabaseUnreachable);
    await assert.rejects(
      storage.queries(replayQueries).reopen([{
        eventId: row!.eventId,
        deliveries: [aDelivery({ id: row!.eventId }, { receiverKey: "b" })],
      }]),
      DatabaseUnreachable,
    );
    busy.resolve();
    await occupied;
    // Queues behind everything waiting for the only connection.
    await given.begin((client) => given.say(client, "select 1"));
    const rows = await given.storage.findDeliveries({});
    assert.deepEqual(rows.map(({ status }) => status), ["pending"]);
  });

  it(`the server times out a write before the client does, Postgres ${version}, ${driver}`, async () => {
    await using given = await GivenSchema.migrated(url, driver, 2);
    const connections = new Connections<unknown>(given.client as never, null, null);
    // A short deadline would also apply to BEGIN, which a busy machine can delay.
    Object.defineProperty(connections, "longTimeoutMs", { value: 4_000 });
    const sleep = { name: "sleep", text: "select pg_sleep(60)" };
    const asked = runWrite(connections, "cancel deliveries", (on) => on.run(sleep, [], false));
    await assert.rejects(asked, /^DatabaseUnreachable: Cannot cancel deliveries: .* cancelled the statement \(57014\)/);
  });
}

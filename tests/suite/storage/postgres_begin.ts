import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { it } from "node:test";
import { Pool } from "pg";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";
import { postgresJsVersions } from "../../support/postgresjs.ts";
import { waitFor } from "../../support/wait_for.ts";
import { aDelivery, anEvent } from "./samples.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const BEGIN = "begin isolation level read committed";
const LIMITS = { timeoutMs: 60_000, success: { kind: "succeeded" } } as const;

const clients = {
  "postgres.js 3": (url: string) => postgresJsVersions["postgres.js 3"](url, { max: 1, prepare: false }),
  "postgres.js 4": (url: string) => postgresJsVersions["postgres.js 4"](url, { max: 1, prepare: false }),
  pg: (url: string) => new Pool({ connectionString: url, max: 1 }),
};

/** A proxy that replaces the first BEGIN with `statement`, padded so that the message keeps its length. */
async function replacingBegin(stack: AsyncDisposableStack, url: string, statement: string): Promise<string> {
  const { hostname, port } = new URL(url);
  const sockets: Socket[] = [];
  let isReplaced = false;
  const proxy = createServer((client) => {
    const server = connect(Number(port), hostname).on("error", () => {});
    sockets.push(client.on("error", () => {}), server);
    client.on("close", () => server.destroy()).on("data", (chunk: Buffer) => {
      const bytes = Buffer.from(chunk);
      if (!isReplaced && bytes.includes(BEGIN)) {
        isReplaced = true;
        bytes.write(statement.padEnd(BEGIN.length), bytes.indexOf(BEGIN));
      }
      server.write(bytes);
    });
    server.pipe(client);
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  stack.defer(async () => {
    for (const socket of sockets) socket.destroy();
    await once(proxy.close(), "close");
  });
  return Object.assign(new URL(url), { host: `127.0.0.1:${(proxy.address() as AddressInfo).port}` }).href;
}

/** Registers the tests of a receiver's BEGIN that fails. `route` returns the URL by which the storage connects. */
export function describeFailedBegin(route: (stack: AsyncDisposableStack, url: string) => Promise<string>): void {
  for (const [driver, open] of Object.entries(clients)) {
    for (const fault of ["fails", "is cancelled"]) {
      it(`nothing is acknowledged when BEGIN ${fault}: ${driver}`, async () => {
        await using stack = new AsyncDisposableStack();
        const { sql, schema, url } = stack.use(await freshSchema(postgresUrls().at(-1)!.url));
        const direct = backendOf(postgresStorage(sql, { schema }));
        await direct.migrate();
        const event = anEvent();
        await direct.transaction((tx) => direct.append(tx, [event], [aDelivery(event, { receiverKey: "mail" })]));
        const [claimed] = await direct.claim({ worker: "w", limit: 1, receivers: [{ key: "mail", leaseMs: 600_000 }] });
        const successes = async () => (await sql.unsafe(`select from ${schema}.history`)).length;

        const statement = fault === "fails" ? "select 1 / 0" : `select pg_sleep(600.${randomInt(1e9)})`;
        const client = open(await replacingBegin(stack, await route(stack, url), statement));
        stack.defer(() => client.end());
        const storage = backendOf(postgresStorage<unknown>(client, { schema, prepare: false }));
        const outcome = storage.acknowledgeAll([claimed!.fence], LIMITS)
          .then((opened) => opened?.abandon(), (error) => error);
        if (fault === "is cancelled") {
          const cancel = () =>
            sql`select pg_cancel_backend(pid) from pg_stat_activity
              where wait_event = 'PgSleep' and starts_with(query, ${statement})`;
          await waitFor(async () => (await cancel()).length > 0, { what: "the statement in place of BEGIN" });
        }
        assert.match(String(await outcome), fault === "fails" ? /division by zero/ : /cancel|57014/);
        assert.equal(await successes(), 0);

        const opened = await storage.acknowledgeAll([claimed!.fence], LIMITS);
        const beforeCommit = await successes();
        assert.equal(await opened!.finish(LIMITS.success), "applied");
        assert.deepEqual([beforeCommit, await successes()], [0, 1]);
      });
    }
  }
}

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { it } from "node:test";
import { createOutbox, event, fireAll, type Receiver, receiver, runRelay } from "@owed/outbox";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { type Backend, backendOf } from "../../../src/storage/contract/backend.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";
import { waitFor } from "../../support/wait_for.ts";
import { recordLogs } from "../outbox/logs.ts";
import { range } from "./samples.ts";

type Connect = (url: string, options: object) => { end(): Promise<void> };

const Sent = event<number>("parcel.sent");
const Paid = event<number>("order.paid");

/** A schema owned by a role that may open `limit` connections. */
async function limitedRole(stack: AsyncDisposableStack, limit: number) {
  const { sql, schema, url } = stack.use(await freshSchema(postgresUrls().at(-1)!.url));
  await postgresStorage(sql, { schema }).migrate();
  await sql.unsafe(`
    create role ${schema} login password 'test' connection limit ${limit};
    grant all on schema ${schema} to ${schema};
    grant all on all tables in schema ${schema} to ${schema};
    grant all on all sequences in schema ${schema} to ${schema}`);
  stack.defer(async () => void await sql.unsafe(`drop owned by ${schema}; drop role ${schema}`));
  const count = async (from: string): Promise<number> =>
    (await sql.unsafe(`select count(*)::int from ${from}`))[0]!.count;
  return {
    schema,
    url: Object.assign(new URL(url), { username: schema, password: "test" }).href,
    sessions: () => count(`pg_stat_activity where usename = '${schema}'`),
    succeeded: (expected: number) =>
      waitFor(
        async () => await count(`${schema}.every_delivery where status = 'succeeded' and attempts = 1`) === expected,
        {
          what: `${expected} successes`,
        },
      ),
  };
}

/** Fires 40 events and starts a relay that may run them all at once. */
async function startRelay(stack: AsyncDisposableStack, storage: Backend, receivers: Receiver[]) {
  const outbox = stack.use(createOutbox({ storage, receivers }));
  await outbox.transaction((tx) => fireAll(tx, range(40).map((n) => Sent(n))));
  const stop = new AbortController();
  const relay = runRelay(outbox, { concurrency: 50, signal: stop.signal, grace: { milliseconds: 100 } });
  stack.defer(async () => void (stop.abort(), await relay));
  return outbox;
}

/** A stand-in for RDS Proxy, which rejects the start-up parameter `options`, or Supavisor, which drops it. */
async function startProxy(stack: AsyncDisposableStack, url: string, behaviour: string): Promise<string> {
  const { hostname, port } = new URL(url);
  const sockets: Socket[] = [];
  const proxy = createServer((socket) => {
    sockets.push(socket.on("error", () => {}));
    socket.once("data", function onStartup(startup: Buffer): void {
      const isTlsRequest = startup.length === 8;
      if (isTlsRequest) return void socket.once("data", onStartup).write("N");
      if (behaviour === "rejects" && startup.includes("\0options\0")) {
        const body = Buffer.from(
          "SFATAL\0C0A000\0MFeature not supported: RDS Proxy currently doesn’t support command-line options.\0\0",
        );
        return void socket.end(Buffer.concat([Buffer.from([69, 0, 0, 0, body.length + 4]), body]));
      }
      const forwarded = Buffer.from(startup.toString("latin1").replace(/\0options\0[^\0]*/, ""), "latin1");
      forwarded.writeInt32BE(forwarded.length);
      const server = connect(Number(port), hostname).on("error", () => {});
      sockets.push(server);
      server.write(forwarded);
      socket.pipe(server).pipe(socket);
    });
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  stack.defer(async () => {
    for (const socket of sockets) socket.destroy();
    await once(proxy.close(), "close");
  });
  return Object.assign(new URL(url), { host: `127.0.0.1:${(proxy.address() as AddressInfo).port}` }).href;
}

/** Registers the tests of connection limits and proxies for one driver. */
export function describePools(driver: string, connect: Connect): void {
  const factory = (url: string) => (options: object) => connect(url, options) as never;

  for (const source of ["client", "factory"]) {
    const open = (
      stack: AsyncDisposableStack,
      { url, schema }: { url: string; schema: string },
      max: number,
    ): Backend =>
      source === "factory" ? backendOf(postgresStorage(factory(url), { schema, maxConnections: max })) : backendOf(
        postgresStorage(stack.adopt(connect(url, { max: max - 1 }), (client) => client.end()) as never, { schema }),
      );

    it(`five connections serve 40 hung handlers and a healthy receiver: ${driver} ${source}`, async () => {
      await using stack = new AsyncDisposableStack();
      const role = await limitedRole(stack, 100);
      const gate = Promise.withResolvers<void>();
      let calls = 0;
      const outbox = await startRelay(stack, open(stack, role, 5), [
        receiver(Sent, "hung", async (_, ctx) => {
          calls++;
          await ctx.transaction();
          await gate.promise;
        }),
        receiver(Paid, "healthy", async (_, ctx) => void await ctx.transaction()),
      ]);
      await waitFor(() => calls === 40, { what: "all handlers to start" });
      await outbox.transaction((tx) => fireAll(tx, range(5).map((n) => Paid(n))));
      await role.succeeded(5);
      gate.resolve();
      await role.succeeded(45);
      assert.equal(calls, 40);
      const sessions = await role.sessions();
      assert.ok(sessions <= 5, `${sessions} sessions`);
    });

    for (const limit of [2, 6]) {
      it(`runs each handler once when the server allows ${limit} connections: ${driver} ${source}`, async () => {
        await using stack = new AsyncDisposableStack();
        const logs = await recordLogs();
        const role = await limitedRole(stack, limit);
        const warnings = () => logs.lines("warning").filter((line) => line.includes("too many connections (53300)"));
        let calls = 0;
        await startRelay(stack, open(stack, role, 21), [receiver(Sent, "mail", async (_, ctx) => {
          calls++;
          await ctx.transaction();
          // The other drivers wait for one of their connections themselves, and report no refusal.
          if (driver === "pg" || driver === "postgres.js 3") {
            await waitFor(() => warnings().length === 1, { what: "one warning" });
          }
        })]);
        await role.succeeded(40);
        assert.equal(calls, 40);
      });
    }
  }

  for (const behaviour of ["rejects", "ignores"]) {
    it(`delivers through a proxy that ${behaviour} start-up options: ${driver}`, async () => {
      await using stack = new AsyncDisposableStack();
      const logs = await recordLogs();
      const role = await limitedRole(stack, 100);
      const url = await startProxy(stack, role.url, behaviour);
      await startRelay(stack, backendOf(postgresStorage(factory(url), { schema: role.schema, maxConnections: 8 })), [
        receiver(Sent, "mail", async (n, ctx) => void (n % 2 && await ctx.transaction())),
      ]);
      await role.succeeded(40);
      assert.equal(logs.lines("warning").filter((line) => line.includes(`${behaviour} start-up options`)).length, 1);
    });
  }
}

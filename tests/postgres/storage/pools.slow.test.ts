import assert from "node:assert/strict";
import { it } from "node:test";
import { Client, type ClientConfig, Pool } from "pg";
import { DEADLINE_MS } from "../../../src/storage/connection/deadline.ts";
import { Connections } from "../../../src/storage/postgres/connection/connections.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { describePools } from "../../suite/storage/postgres_pools.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";
import { StoppedClock } from "../../support/manual_time.ts";
import { postgresJsVersions } from "../../support/postgresjs.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

for (const [driver, postgres] of Object.entries(postgresJsVersions)) describePools(driver, postgres);
describePools("pg", (connectionString, options) => new Pool({ connectionString, ...options }));

it("rejects a maxConnections that it cannot keep to", () => {
  for (const maxConnections of [3, 4.5, 1001, NaN, "5" as never]) {
    assert.throws(() => postgresStorage((options) => new Pool(options), { maxConnections }), /from 4 to 1000/);
  }
  assert.throws(() => postgresStorage(new Pool(), { maxConnections: 5 }), /set the client's own max/);
  assert.throws(() => postgresStorage(() => new Pool(), { maxConnections: 5 }), /a pool of 10 instead of 3/);
});

it("does not repeat work that throws another connection's 53300", async () => {
  await using place = await freshSchema(postgresUrls()[0]!.url);
  const refusal = Object.assign(new Error("too many clients"), { code: "53300" });
  let calls = 0;
  const work = () => ++calls === 1 ? Promise.reject(refusal) : Promise.resolve();
  await assert.rejects(backendOf(postgresStorage(place.sql)).transaction(work), (error) => error === refusal);
  assert.equal(calls, 1);
});

it("names the cause when the server allows no connection, and recovers", async () => {
  await using place = await freshSchema(postgresUrls()[0]!.url);
  const { sql, schema: role } = place;
  await sql.unsafe(`create role ${role} login password 'test' connection limit 0`);
  const connectionString = Object.assign(new URL(place.url), { username: role, password: "test" }).href;
  // Only attempts to connect take time, so the retries end well before the deadline.
  using clock = new StoppedClock();
  class SlowClient extends Client {
    constructor(config?: ClientConfig) {
      super(config);
      clock.advance(DEADLINE_MS / 10);
    }
  }
  const connections = new Connections(
    (options) => new Pool({ connectionString, Client: SlowClient, ...options }),
    null,
    null,
  );
  const claim = () => connections.onRelayPool("claim", { name: "one", text: "select 1" }, []);
  try {
    await assert.rejects(claim(), /^DatabaseUnreachable: Cannot claim: .* has too many connections \(53300\)/);
    await sql.unsafe(`alter role ${role} connection limit 5`);
    assert.deepEqual(await claim(), [["1"]]);
  } finally {
    await connections.close();
    await sql.unsafe(`drop role ${role}`);
  }
});

import assert from "node:assert/strict";
import { it } from "node:test";
import { freePort } from "../../support/free_port.ts";
import { message, send } from "../suite.ts";
import { assertWaitsForRepair } from "../waiting.ts";
import { NatsFixture } from "./fixture.ts";
import { startNats } from "./server.ts";

const version = "2.15";

it("a NATS stream that writes asynchronously is refused unless loss is accepted, until it is recreated", async () => {
  await using server = await startNats({ version });
  await using place = new NatsFixture({ server: server.url });
  await place.declare({ persist_mode: "async" });
  await send(place.publisher({ acceptLoss: true }), message(1));
  const { streams } = await place.manager();
  const refusal = /confirms a message before writing it; recreate it without persist_mode: async, or pass acceptLoss/;
  await assertWaitsForRepair(place.broker, {
    stored: refusal,
    logged: refusal,
    checked: /publish\.nats.*: refused, because its setup can lose messages$/,
    repair: () => streams.delete(place.stream),
  });
  assert.equal(await place.stored(), 1);
});

it("a NATS stream with one replica is accepted on a single leaf node, which reports itself as a cluster", async () => {
  const hubAddress = `127.0.0.1:${await freePort()}`;
  await using _hub = await startNats({ version, jetstream: false, config: `leafnodes { listen: "${hubAddress}" }` });
  await using leaf = await startNats({
    version,
    config: `server_name: edge\nleafnodes { remotes: [{ url: "nats://${hubAddress}" }] }`,
  });
  await using place = new NatsFixture({ server: leaf.url });
  await send(place.broker, message(1));
  assert.equal((await (await place.manager()).streams.info(place.stream)).cluster?.name, "edge");
});

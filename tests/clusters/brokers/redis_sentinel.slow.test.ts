import assert from "node:assert/strict";
import { connect } from "node:net";
import { it } from "node:test";
import { LISTEN_QUEUE, redisSentinel } from "./redis_clusters.ts";
import { clusterSuite, runScenario, SCENARIO_LIMIT } from "./scenarios.ts";

function withDefaults(example: string): string {
  const setting = /sentinelCommandTimeout: \d+/;
  assert.match(example, setting);
  return example.replace(setting, "");
}

clusterSuite(redisSentinel);

it(
  "Redis Sentinel: a client with default timeouts gets past a lost host",
  SCENARIO_LIMIT,
  () =>
    runScenario(redisSentinel, {
      listsFollowerFirst: true,
      async play({ late, listed, crash }) {
        const lost = listed[0]!;
        await crash("freeze", lost);
        // With its listen queue full, the frozen Sentinel accepts no connection, like a host without power.
        const sockets = Array.from({ length: 2 * LISTEN_QUEUE }, () => connect(lost.port, "127.0.0.1"));
        for (const socket of sockets) socket.on("error", () => {});
        using _closing = { [Symbol.dispose]: () => sockets.forEach((socket) => socket.destroy()) };

        late.start("publisher", listed, withDefaults);
        late.startFiring();
        await late.start("consumer", listed, withDefaults).line(/^ready$/);
        await late.untilProgress();
        for (const server of lost.servers) server.thaw();
      },
    }),
);

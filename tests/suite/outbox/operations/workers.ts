import assert from "node:assert/strict";
import { listWorkers } from "../../../../mod.ts";
import { coreOf } from "../../../../src/core.ts";
import { Heartbeat } from "../../../../src/maintenance/heartbeat.ts";
import { clocked } from "../clocked.ts";
import type { Cases } from "../given.ts";
import { onOrder, order } from "../samples.ts";
import { aboutTime } from "../timing.ts";
import { takeTime } from "../../../support/wait_for.ts";
import { type RelayReport, workerStateOf } from "../../../../src/operations/monitor/workers.ts";

const listed = {
  kind: "relay",
  host: "hôst",
  app: "shop",
  release: "r7",
  version: "9",
  slots: 4,
  busySlots: 1,
} as const;

const report: RelayReport = {
  ...listed,
  outages: [],
  staleStatements: [],
  lanes: [],
  receivers: [],
  receiverCount: 0,
  publishing: 0,
  running: [],
  isMonitoring: true,
  waits: [],
  suspended: [],
  suspensions: [],
  heldTargets: [],
  unhandled: [],
  untakenTasks: [],
  targetOutages: [],
  isPartial: false,
};

export const workerCases: Cases = {
  "lists a silent worker first as lost, and drops one that shut down": async (given) => {
    const { outbox, clock } = clocked(given, []);
    const [a, b] = ["a", "b"].map((name) => new Heartbeat(coreOf(outbox, "test"), name, () => report));
    const states = async () => (await listWorkers(outbox))!.map(({ worker, isLost }) => `${worker} ${isLost}`);
    await b!.beat();
    clock.advance({ seconds: 19 });
    await a!.beat();
    assert.deepEqual(await states(), ["a false", "b false"]);
    clock.advance({ seconds: 1 });
    assert.deepEqual(await states(), ["b true", "a false"]);
    await a![Symbol.asyncDispose]();
    assert.deepEqual(await listWorkers(outbox), [
      {
        ...listed,
        publishing: 0,
        worker: "b",
        lanes: [],
        consumer: null,
        topics: [],
        heartbeatAgeMs: 20_000,
        isLost: true,
        isStopping: false,
      },
    ]);
  },

  "lists a relay that waits for a handler after its stop as stopping": aboutTime(async (given) => {
    const outbox = given.outbox([onOrder("slow", () => takeTime(60_000))]);
    const states = async () => (await listWorkers(outbox))!.map(workerStateOf);
    await given.fire(outbox, order());
    await using relay = await given.relay(outbox);
    await takeTime(6_000);
    assert.deepEqual(await states(), ["running"]);
    const stopped = relay.stop();
    await takeTime(30_000);
    assert.deepEqual(await states(), ["stopping"]);
    assert.match(given.logs.lines("warning").join("\n"), /slow \(1\); limit the wait with --grace/);
    await stopped;
    assert.deepEqual(await states(), []);
  }),
};

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { resolveSettings, type Settings } from "../../../src/declaration/settings.ts";

const resolve = (settings: unknown) => resolveSettings(settings as Settings);

const notWhole = [0, -5, 2.5, NaN, Infinity, "5", null, true, 5n, {}];
const notLong = [
  0,
  5,
  NaN,
  "60",
  null,
  true,
  [],
  {},
  { seconds: 0 },
  { seconds: -1 },
  { seconds: NaN },
  {
    seconds: Infinity,
  },
  { seconds: "60" },
  { days: 25 },
  { months: 1 },
];

const bad: Record<keyof Settings, unknown[]> = {
  batchSize: [...notWhole, 1001],
  concurrency: [...notWhole, 1001],
  reservedSlots: [-1, 1.5, 1001, "3"],
  lease: notLong,
  timeout: notLong.filter((value) => value !== null),
  poll: notLong,
  wake: ["", "Notify", "NOTIFY", "none", null, true, 1],
  notifyCoalesce: [null, 0, 5, "5", NaN, true, {}, { second: 1 }, { seconds: -1 }, { minutes: 2 }],
  backoff: [
    null,
    5,
    [],
    { seconds: 1 },
    { base: 0 },
    { base: null },
    { base: { seconds: 0 } },
    { cap: null },
    {
      base: { hours: 2 },
    },
    { cap: { seconds: 1 } },
    { base: { seconds: 2 }, cap: { seconds: 1 } },
  ],
  maxAttempts: [...notWhole, 32768],
  maxLapses: [...notWhole, 32768],
  maxRetryAfter: notLong,
  orphanAfter: notLong,
  retention: [...notLong.filter((value) => JSON.stringify(value) !== '{"days":25}'), { days: 36_526 }],
  keepSettled: ["false", 0, null],
  prune: ["false", "true", 0, 1, null, {}],
  pruneEvery: notLong,
  pruneBatchRows: [...notWhole, "5000", 1_000_001],
  maxPayloadBytes: [...notWhole, 1, 64 * 1024 * 1024 + 1],
  maxPayloadDepth: [...notWhole, 501],
  maxTargets: [...notWhole, 10_000_001],
  maxTargetLength: [...notWhole, 100_000_001],
  afterCommit: ["", "Await", "never", null, false],
  warnOutsideTransaction: ["false", 0, 1, null, {}],
  stopCycles: ["true", 1000, null],
  logErrorDetails: ["yes", 1, null],
};

describe("settings", () => {
  it("have the documented defaults", () => {
    assert.deepEqual(resolveSettings({}), {
      batchSize: 100,
      maxBatchSize: 1000,
      concurrency: 10,
      leaseMs: 60_000,
      timeoutMs: 300_000,
      pollMs: 1000,
      wake: "notify",
      notifyCoalesceMs: 10,
      backoffBaseMs: 2000,
      backoffCapMs: 3_600_000,
      maxAttempts: 20,
      maxLapses: 5,
      maxRetryAfterMs: 86_400_000,
      orphanAfterMs: 900_000,
      retentionMs: 7_776_000_000,
      isRetentionSet: false,
      keepSettled: true,
      prune: true,
      pruneEveryMs: 60_000,
      pruneBatchRows: 5000,
      maxTargets: 100_000,
      maxTargetLength: 65_536,
      payload: { maxBytes: 1_048_576, maxDepth: 64 },
      afterCommit: "await",
      warnOutsideTransaction: true,
      stopCycles: true,
      logErrorDetails: undefined,
    });
  });

  it("treat undefined as the default", () => {
    const undefineds = Object.fromEntries(Object.keys(bad).map((name) => [name, undefined]));
    assert.deepEqual(resolve(undefineds), resolveSettings({}));
  });

  it("accept boundary values", () => {
    const resolved = resolve({
      batchSize: 1000,
      concurrency: 1,
      lease: { milliseconds: 1 },
      timeout: null,
      poll: { milliseconds: 2 ** 31 - 1 },
      wake: "poll",
      backoff: { base: { seconds: 1 }, cap: { seconds: 1 } },
      maxAttempts: 32767,
      maxPayloadDepth: 500,
      maxPayloadBytes: 2,
      afterCommit: "background",
      warnOutsideTransaction: false,
    });
    assert.equal(resolved.timeoutMs, null);
    assert.equal(resolved.pollMs, 2 ** 31 - 1);
    assert.equal(resolved.backoffCapMs, 1000);
    assert.ok(Object.isFrozen(resolved) && Object.isFrozen(resolved.payload));
  });

  function refused(name: string): void {
    for (const value of bad[name as keyof Settings]) {
      assert.throws(() => resolve({ [name]: value }), (error: Error) => {
        assert.ok(error instanceof TypeError || error instanceof RangeError, String(error));
        assert.match(error.message, new RegExp(`^Cannot (use|declare) the setting ${name}\\b`), error.message);
        return true;
      }, `${name} = ${typeof value === "bigint" ? "5n" : JSON.stringify(value)}`);
    }
  }

  for (const name of Object.keys(bad)) {
    it(`${name} is refused by name when it is out of range`, () => refused(name));
  }

  it("reject a misspelt wake mode", () => {
    refused("wake");
    assert.equal(resolve({}).wake, "notify");
  });

  it("validate the prune switch, interval and batch size", () => {
    for (const name of ["prune", "pruneEvery", "pruneBatchRows", "retention"]) refused(name);
    assert.equal(resolve({ prune: false }).prune, false);
    assert.equal(resolve({ keepSettled: false }).keepSettled, false);
    assert.equal(resolve({ pruneBatchRows: 1 }).pruneBatchRows, 1);
    assert.equal(resolve({ retention: { days: 36_525 } }).retentionMs, 36_525 * 86_400_000);
  });

  it("reject unknown names and list the valid ones", () => {
    assert.throws(() => resolve({ batchsize: 5 }), {
      name: "TypeError",
      message: `Cannot use the settings: unknown option "batchsize", allowed are ${Object.keys(bad).join(", ")}`,
    });
    for (const value of [null, [], 5, "x"]) {
      assert.throws(() => resolve(value), /the settings: options must be an object/);
    }
  });
});

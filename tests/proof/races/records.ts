/** Calls that compete for a limit, a pause, a heartbeat or an announcement. */
import assert from "node:assert/strict";
import { pauseQueries, type PauseRecord } from "../../../src/storage/sql/queries/pauses.ts";
import type { Given } from "../../suite/storage/given.ts";
import { type Contender, type Contest, type Race, twice } from "./interleave.ts";
import { pruneQueries } from "../../../src/operations/prune/queries.ts";
import { heartbeatQueries } from "../../../src/storage/sql/queries/heartbeats.ts";

const LIMIT = { receiverKey: "mail", holders: [], starts: [] };
const PAUSE: PauseRecord = {
  scope: "receiver",
  name: "mail#a",
  target: { receiverKey: "mail", name: "a" },
  version: 0,
  receivers: [],
  reason: null,
  actor: null,
  sinceMs: 1,
  untilMs: 2,
  isResumed: false,
  earlier: [],
};
const YEAR_MS = 365 * 86_400_000;

const writesLimit = (version: number): Contender => ({ run: (by) => by.limits!.compareAndSet({ ...LIMIT, version }) });

const writesPause = (version: number): Contender => ({
  waits: true,
  run: (by) => by.queries(pauseQueries).compareAndSet({ ...PAUSE, version, untilMs: null }),
});

/** A record that is written meanwhile survives the prune. */
function besidePrune(given: Given, table: string, writes: Contender): Contest {
  const prunes: Contender = {
    waits: table === "pauses",
    run: async (by) => await by.queries(pruneQueries).pruneTargets(given.now) > 0,
  };
  return {
    contenders: [writes, prunes],
    check: async ([isWritten]) => assert.equal(await given.count(table), Number(isWritten)),
  };
}

export const recordRaces: Readonly<Record<string, Race>> = {
  "two first writes of a limit": () => Promise.resolve(twice(writesLimit(0))),

  "two later writes of a limit": async (given) => {
    await writesLimit(0).run(given.storage);
    return twice(writesLimit(1));
  },

  "a write and a prune of a target's limit": async (given) => {
    await given.storage.limits!.compareAndSetAll!([{ ...LIMIT, version: 0, expiresAtMs: 1 }]);
    const [record] = await given.storage.limits!.read([LIMIT.receiverKey]);
    const renewed = { ...record!, expiresAtMs: Date.now() + YEAR_MS };
    return besidePrune(given, "receiver_limits", {
      run: async (by) => (await by.limits!.compareAndSetAll!([renewed])).size > 0,
    });
  },

  "two first writes of a pause": () => Promise.resolve(twice(writesPause(0))),

  "two later writes of a pause": async (given) => {
    await writesPause(0).run(given.storage);
    return twice(writesPause(1));
  },

  "a write and a prune of a target's pause": async (given) => {
    await given.storage.queries(pauseQueries).compareAndSet(PAUSE);
    return besidePrune(given, "pauses", writesPause(1));
  },

  "an expired worker's heartbeat and another's": async (given) => {
    await given.storage.queries(heartbeatQueries).write("a", "{}", 1_000, given.now);
    const beats = (worker: string): Contender => ({
      run: (by) => by.queries(heartbeatQueries).write(worker, "{}", 1_000, given.later(YEAR_MS)).then(() => true),
    });
    return {
      contenders: [beats("a"), beats("b")],
      check: async () => assert.equal(await given.count("heartbeats"), 2),
    };
  },

  "an expired release's announcement and another's": async (given) => {
    const announcement = { app: "shop", receivers: ["mail"] };
    await given.storage.announce({ ...announcement, release: "old", now: given.now });
    const announces = (release: string): Contender => ({
      waits: release === "old",
      run: (by) => by.announce({ ...announcement, release, now: given.later(YEAR_MS) }).then(() => true),
    });
    const check = async () => assert.equal(await given.count("receivers"), 2);
    return { contenders: [announces("old"), announces("new")], check };
  },
};

/** Reruns that use no attempt. */
import assert from "node:assert/strict";
import { BrokerUnavailable, receiveMessage, retryParked } from "../../../mod.ts";
import { LockConflict } from "../../../src/storage/contract/inbox.ts";
import { PARTNER_ERRORS, staleStatement } from "../../support/database_errors.ts";
import { takeTime } from "../../support/wait_for.ts";
import { aboutTime } from "../outbox/timing.ts";
import { again, billing, type Cases, inbox, states } from "./given.ts";
import { message } from "./samples.ts";

const CAUSES = {
  "a stale statement": staleStatement(),
  "a lock conflict": new LockConflict(new Error("locked")),
  "a broker's outage": new BrokerUnavailable("the broker", "no connection"),
};

function casesOf(site: "transaction" | "outside"): Cases {
  const backoffCases = Object.entries(CAUSES).map(([cause, error]) => [
    `${site}: the reruns after ${cause} back off`,
    aboutTime(async (given) => {
      let calls = 0;
      const one = billing(given, () => {
        if (++calls < 200) throw error;
      }, { site, retry: { backoff: { base: { milliseconds: 1 }, cap: { hours: 1 } } } });
      await receiveMessage(one, message());
      for (let elapsedMs = 0; elapsedMs < 63_000; elapsedMs += 100) {
        await retryParked(one);
        await takeTime(100);
      }
      assert.deepEqual([calls, await states(given)], [61, ["parked 0"]]);
    }),
  ]);
  return {
    ...Object.fromEntries(backoffCases),

    [`${site}: a partner's error that quotes a database's uses an attempt`]: async (given) => {
      for (const [index, error] of PARTNER_ERRORS.entries()) {
        await receiveMessage(billing(given, () => Promise.reject(error), { site }), message({ id: `m${index}` }));
      }
      assert.deepEqual(await states(given), PARTNER_ERRORS.map(() => "parked 1"));
    },

    [`${site}: after ten reruns, a stale statement is stored as the error`]: async (given) => {
      let calls = 0;
      const one = billing(given, () => {
        if (++calls <= 11) throw staleStatement();
      }, { site });
      await receiveMessage(one, message());
      await retryParked(one, { limit: 10 });
      assert.deepEqual([calls, await states(given)], [11, ["parked 0"]]);
      assert.match((await inbox(given))[0]!.last_error!, /cached plan must not change result type/);
      assert.deepEqual(await again(given, one), ["processed"]);
    },
  };
}

export const rerunCases: Cases = { ...casesOf("transaction"), ...casesOf("outside") };

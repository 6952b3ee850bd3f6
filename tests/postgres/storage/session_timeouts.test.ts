import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { SessionTimeouts } from "../../../src/storage/postgres/connection/session_timeouts.ts";
import { VirtualTime } from "../../support/virtual_time.ts";

/** Loses the connection after 90 seconds and `then`. Returns the timeout that explains the loss, if any. */
function timeoutAfter(then: (timeouts: SessionTimeouts) => void): unknown {
  using time = new VirtualTime();
  const timeouts = new SessionTimeouts();
  timeouts.set("1min", null);
  time.block(90_000);
  then(timeouts);
  timeouts.onError(Object.assign(new Error("read ECONNRESET"), { code: "ECONNRESET" }));
  return timeouts.error;
}

describe("a lost connection with an idle timeout of one minute", () => {
  it("is a timeout if the session was idle for longer", () => {
    assert.match(String(timeoutAfter(() => {})), /idle_in_transaction_session_timeout/);
  });

  it("is not a timeout after a longer statement", () => {
    assert.equal(timeoutAfter((timeouts) => timeouts.onAnswered(0)), undefined);
  });

  it("is not a timeout after a longer wait for the connection", () => {
    assert.equal(timeoutAfter((timeouts) => timeouts.set("1min", null, 0)), undefined);
  });
});

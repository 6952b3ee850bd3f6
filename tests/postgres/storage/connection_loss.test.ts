import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ConnectionState } from "../../../src/storage/postgres/drivers/postgresjs/connection_state.ts";
import { takeTime } from "../../support/wait_for.ts";

const refused = () => Object.assign(new Error("connect ECONNREFUSED 127.0.0.1:1"), { code: "ECONNREFUSED" });

describe("connection loss detection in a transaction", () => {
  it("an application's own error that looks like a lost connection is thrown at once", async () => {
    const error = refused();
    const thrown = new ConnectionState().runUnlessLost(() => Promise.reject(error)).catch((caught) => caught);
    // The rejection precedes any timer, however busy the machine is.
    assert.equal(await Promise.race([thrown, takeTime(0).then(() => "later")]), error);
  });

  it("a query error stays pending if the connection then closes", async () => {
    const life = new ConnectionState();
    const error = Object.assign(refused(), { query: "select 1" });
    const kept = life.runUnlessLost(() => Promise.reject(error)).then(() => "ended", () => "ended");
    assert.equal(await Promise.race([kept, takeTime(0).then(() => "waits")]), "waits");
    life.end(error);
    assert.equal(await Promise.race([kept, takeTime(20).then(() => "never")]), "never");
    await assert.rejects(life.lost, (lost) => lost === error);
  });

  it("a query error is thrown after a delay if the connection stays open", async () => {
    const error = Object.assign(refused(), { query: "select 1" });
    await assert.rejects(
      new ConnectionState().runUnlessLost(() => Promise.reject(error)),
      (thrown) => thrown === error,
    );
  });
});

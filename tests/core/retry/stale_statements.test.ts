import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { excuseStaleStatement } from "../../../src/retry/stale_statements.ts";
import { isStaleStatement } from "../../../src/storage/connection/driver_errors.ts";
import type { Backend } from "../../../src/storage/contract/backend.ts";
import { systemClock } from "../../../src/util/clock.ts";
import { PARTNER_ERRORS, staleStatement } from "../../support/database_errors.ts";

const error = staleStatement();

function given(maxTransactions: number) {
  let now = 0;
  const owner = {
    clock: { ...systemClock, monotonic: () => now },
    storage: { capabilities: { maxTransactions } } as Backend,
  };
  return {
    passAnHour: () => now += 3_600_000,
    /** How many of 2,000 failures are excused. */
    excused: (id: string, who = "ledger", call?: object) =>
      Array.from({ length: 2000 }).filter(() => excuseStaleStatement(owner, { who, id, call: call ?? {}, error }))
        .length,
  };
}

describe("stale prepared statements", () => {
  it("are recognised inside the errors of ORMs", () => {
    const prisma = new Error("Raw query failed. Code: `0A000`. Message: `cached plan must not change result type`");
    prisma.name = "PrismaClientKnownRequestError";
    const mysql = Object.assign(new Error("translated"), { code: "ER_NEED_REPREPARE" });
    const stale = [error, { cause: { cause: error } }, { driverError: error }, prisma, mysql];
    assert.deepEqual([...stale, { code: "0A000" }, null, "text"].filter(isStaleStatement), stale);
  });

  it("are not recognised in a partner's response, or in the parameters that an ORM's error quotes", () => {
    const duplicate = Object.assign(new Error("duplicate key"), { name: "PostgresError", code: "23505" });
    const quoting = new Error(`Failed query, params: ${error.message}`, { cause: duplicate });
    assert.deepEqual([...PARTNER_ERRORS, quoting].filter(isStaleStatement), []);
  });

  it("have a limit of reruns for each receiver, which grows with the pool", () => {
    const { excused } = given(9);
    assert.deepEqual([excused("1"), excused("2"), excused("3", "other"), given(40).excused("1")], [500, 0, 500, 1000]);
  });

  it("use one rerun for a whole batch", () => {
    const { excused } = given(9);
    assert.deepEqual([excused("1", "ledger", {}), excused("2")], [2000, 499]);
  });

  it("get new reruns for a later migration, but not for the same delivery's retry", () => {
    const { excused, passAnHour } = given(9);
    excused("1");
    passAnHour();
    assert.equal(excused("1"), 0);
    passAnHour();
    assert.equal(excused("2"), 500);
  });
});

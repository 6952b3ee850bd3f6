import assert from "node:assert/strict";
import { it } from "node:test";
import { createPool } from "mysql2/promise";
import { OutcomeUnknown } from "../../../src/errors.ts";
import { failureOf } from "../../../src/storage/mysql/drivers/errors.ts";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { failureCauseOf } from "../../../src/util/failure_policy.ts";
import { StoppedClock } from "../../support/manual_time.ts";
import { freshMysqlDatabase, mysqlUrl, queryOnce } from "../../support/mysql.ts";
import { mysqlError, refusingProxy } from "../../support/refusing_proxy.ts";
import { waitFor } from "../../support/wait_for.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

/** A storage behind a proxy that sends the error in place of its greeting, or else once in reply to `statement`. */
async function behindProxy(stack: AsyncDisposableStack, errno: number, message: string, statement?: string) {
  const { url } = stack.use(await freshMysqlDatabase());
  const proxy = stack.use(
    await refusingProxy(url, (client) => client.end(mysqlError(errno, message, 0)), (request) => {
      if (statement === undefined || !request.includes(statement)) return undefined;
      statement = undefined;
      return mysqlError(errno, message, 1);
    }),
  );
  if (statement !== undefined) proxy.limit = Infinity;
  const storage = backendOf(
    mysqlStorage((options) => createPool({ uri: proxy.url, ...options }), { maxConnections: 4 }),
  );
  stack.defer(() => storage.close());
  return { proxy, transact: () => storage.transaction(() => Promise.resolve("committed")) };
}

it("reports an outage while MySQL Router has no server, and recovers", async () => {
  await using stack = new AsyncDisposableStack();
  const { proxy, transact } = await behindProxy(stack, 2003, "Can't connect to remote MySQL server");
  // More refusals than the pool has slots.
  for (let n = 0; n < 5; n++) assert.equal(await transact().catch(failureCauseOf), "unreachable");
  proxy.limit = 1;
  assert.equal(await transact(), "committed");
});

it("waits while MySQL Router has too many connections", async () => {
  await using stack = new AsyncDisposableStack();
  const { proxy, transact } = await behindProxy(stack, 1040, "Too many connections to MySQL Router");
  using clock = new StoppedClock();
  let result: unknown;
  transact().then((value) => result = value, (error) => result = error);
  await waitFor(() => proxy.refused > 0, { what: "a refusal" });
  proxy.limit = 1;
  await waitFor(() => (clock.advance(20), result !== undefined), { what: "the transaction", everyMs: 20 });
  assert.equal(result, "committed");
});

for (
  const [errno, message, cause] of [
    [9001, "Max connect timeout reached while reaching hostgroup 0 after 10000ms", "unreachable"],
    [9002, "Max connect failure while reaching hostgroup 0", "unreachable"],
    [9501, "Timed-out waiting to acquire database connection", "unreachable"],
    [2013, "Lost connection to MySQL server during query", "connectionLost"],
    [9006, "ProxySQL Error: connection is locked to hostgroup 0 but trying to reach hostgroup 1", undefined],
  ] as const
) {
  it(`classifies a proxy's ${errno} in reply to the first statement as ${cause}, and recovers`, async () => {
    await using stack = new AsyncDisposableStack();
    const { transact } = await behindProxy(stack, errno, message, "do 0");
    assert.equal(await transact().catch(failureCauseOf), cause);
    assert.equal(await transact(), "committed");
  });
}

it("reports an unknown outcome when a proxy loses the server during a commit", async () => {
  await using stack = new AsyncDisposableStack();
  const { transact } = await behindProxy(stack, 2013, "Lost connection to MySQL server during query", "xa commit");
  await assert.rejects(transact(), OutcomeUnknown);
  assert.equal(await transact(), "committed");
});

it("does not take a wrong password for an outage", async () => {
  await using stack = new AsyncDisposableStack();
  const { transact } = await behindProxy(stack, 1045, "ProxySQL Error: Access denied for user 'shop'");
  await assert.rejects(transact(), { name: "Error", errno: 1045 });
});

it("does not take an application's SIGNAL for a proxy's error", async () => {
  const signal = "signal sqlstate '45000' set mysql_errno = 9001, message_text = 'Out of stock'";
  const error = await queryOnce(mysqlUrl(), signal).catch((error) => error);
  assert.deepEqual([error.errno, failureOf(error)], [9001, undefined]);
});

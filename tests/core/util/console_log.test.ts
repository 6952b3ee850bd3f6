import assert from "node:assert/strict";
import { it } from "node:test";
import { thisRuntime } from "../../support/processes.ts";
import { printed } from "./printed.ts";

it("prints each kind of failure once, with the next step and without the error's message", async () => {
  const lines = await printed("failures");
  const expected = [
    /^owed error: \[eu\] on-commit receiver cache failed to handle event orders\.placed \(Error at unconfigured_app\.ts:\d+\); .* logErrorDetails\. For retries, remove mode/,
    /^owed warning: .*orders\.placed was fired outside a transaction: .*joinTransaction\(outbox, trx\).* hangs.*Better Auth.*sqlIntake\(\): see docs\/guides\/existing-application\.md.*warnOutsideTransaction: false/,
    /^owed warning: \[eu\] receiver mail failed .* attempt 1 of 20 .* delivery (\d+) will be retried in .*"owed show PATH\/TO\/outbox\.ts \1 --outbox eu"/,
    /^owed error: \[eu\] receiver sms failed .* delivery (\d+) is dead .*"owed requeue \S+ --delivery-id \1 --outbox eu".*"owed dead \S+ --outbox eu"/,
    /^owed warning: \[eu\] receiver sms says a\\nb\\u001b$/,
    /^owed warning: \[eu\] found no running relay that serves lane slow; .*--lane slow/,
  ];
  assert.deepEqual(expected.map((line) => lines.filter((one) => line.test(one)).length), [1, 1, 1, 1, 1, 1]);
  assert.equal(lines.length, expected.length, lines.join("\n"));
  assert.doesNotMatch(lines.join("\n"), /secret/);
});

it("prints until the configuration covers the library, and counts repeats", async () => {
  assert.deepEqual(await printed("configuration"), [
    "owed warning: before",
    "owed warning: before (2 more like this were not printed)",
    "owed warning: failed with TypeError",
    "owed warning: failed with RangeError",
    "owed error: details",
    "  Error: first",
    "  second",
    "owed warning: another category",
    "owed warning: a subcategory",
  ]);
});

it("prints nothing if another copy of LogTape has turned the library's logs off", async () => {
  assert.deepEqual(await printed("another copy"), []);
});

it("prints similar once-only warnings, but not again for the outbox of each request", async () => {
  const lines = await printed("outbox per request");
  assert.deepEqual(lines.map((line) => /receiver (\w+) is slow/.exec(line)?.[1]), ["mail", "ledger", "search"]);
});

it("follows OWED_LOG, and is quiet in tests", async () => {
  const cases: [scenario: string, env: Record<string, string>, lines: string[]][] = [
    ["levels", { OWED_LOG: "off" }, []],
    ["levels", { NODE_ENV: "test" }, []],
    ["test outbox", {}, []],
    ["test outbox", { OWED_LOG: "error" }, ["owed error: an error"]],
  ];
  for (const [scenario, env, lines] of cases) assert.deepEqual(await printed(scenario, { env }), lines);
});

it("does not end the process when stderr fails", async () => {
  assert.deepEqual(await printed("closed pipe"), ["owed warning: a warning"]);
});

it("prints under Deno without any permission", { skip: thisRuntime !== "deno" }, async () => {
  assert.deepEqual(await printed("levels", { permissions: [] }), ["owed warning: a warning", "owed error: an error"]);
});

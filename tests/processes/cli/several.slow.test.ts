import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { fire } from "../../../mod.ts";
import { temporaryFile } from "../../support/databases.ts";
import { make, Placed } from "../../support/cli/apps/several.ts";
import { app, commandHost, relay } from "../../support/cli/command.ts";

const APP = app("several");

describe("a module with several outboxes", () => {
  it("is covered by migrate, check, status and run, although one database is not migrated", async () => {
    await using eu = temporaryFile();
    await using us = temporaryFile();
    // A process for each command, since a command closes the module's outboxes.
    const run = (args: string[]) => relay(args, { env: { EU_URL: eu.url, US_URL: us.url, OWED_LOG: "off" } });
    const narrowed = await run(["migrate", APP, "--outbox", "us-east"]);
    assert.match(narrowed.stdout, /^Applied migration 1 /);
    {
      await using outbox = make("us-east", us.url);
      await outbox.transaction((tx) => fire(tx, Placed({ id: 1 })));
    }

    const status = await run(["status", APP]);
    const { ok, outboxes } = JSON.parse(status.stdout);
    assert.deepEqual([status.code, ok, outboxes["us-east"].owed, outboxes.default.owed], [1, false, 1, 0]);
    assert.match(outboxes.eu.error, /migrat/);
    assert.match(status.stderr, /^owed: \[eu\] .*migrat/);
    assert.equal(JSON.parse((await run(["status", APP, "--outbox=us-east"])).stdout).owed, 1);
    const some = await run(["status", "--outbox", "default, us-east", APP]);
    assert.deepEqual([some.code, Object.keys(JSON.parse(some.stdout).outboxes)], [0, ["default", "us-east"]]);

    const once = await run([APP, "--once"]);
    assert.deepEqual([once.code, JSON.parse(once.stdout).succeeded], [1, 1]);
    const check = await run(["check", APP]);
    assert.deepEqual([check.code, JSON.parse(check.stdout).outboxes["us-east"].ok], [3, true]);

    const all = await run(["migrate", APP]);
    assert.match(all.stdout, /^eu:\nApplied migration 1 .*\nus-east:\nNothing to apply.*\ndefault:\n/s);
    assert.deepEqual([all.code, (await run(["check", APP])).code], [0, 0]);

    await run(["pause", APP, "--receiver", "mail", "--outbox", "eu"]);
    const paused = JSON.parse((await run(["status", APP])).stdout).outboxes;
    assert.deepEqual([paused.eu.pauses.length, paused["us-east"].pauses.length], [1, 0]);
    assert.match(
      (await run(["show", APP, "1", "--outbox", "eu"])).stderr,
      /see "owed events \S+several\.ts --outbox eu"$/,
    );
  });

  it("says what to change in a wrong command line or module", async () => {
    await using host = commandHost({});
    const cases: [string[], number, RegExp][] = [
      [["dead", APP], 2, /choose it with --outbox NAME.* exports eu, us-east, default$/],
      [["dead", APP, "--outbox", "eu", "--outbox", "default"], 2, /works on one outbox/],
      [["migrate", APP, "--print"], 2, /choose it with --outbox NAME/],
      [["status", APP, "--outbox", "us-est"], 2, /no outbox "us-est" \(did you mean "us-east"\?\).* eu, us-east/],
      [["status", APP, "--outbox"], 2, /--outbox needs a name/],
      [["status", "--outbox", "eu"], 2, /--outbox needs an application/],
      [["status", app("bound"), "--outbox", "eu"], 2, /exports an outbox without a name/],
      [["status", app("no_outboxes")], 1, /got object. For several, export an object whose values are outboxes$/],
      [["status", app("misnamed")], 1, /under the key "eu" is named "us"/],
    ];
    for (const [args, code, message] of cases) {
      const ended = await host.relay(args);
      assert.match(ended.stderr, message);
      assert.equal(ended.code, code, args.join(" "));
    }
  });
});

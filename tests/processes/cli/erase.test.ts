import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { fileURLToPath } from "node:url";
import { attributed, causedBy, fire } from "../../../mod.ts";
import { openStorage } from "../../../src/cli/open_storage.ts";
import { temporaryFile } from "../../support/databases.ts";
import { startOnTerminal } from "../../support/terminal.ts";
import bind, { Stepped } from "../../support/cli/apps/ordered.ts";
import { commandHost } from "../../support/cli/command.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { erasureQueries } from "../../../src/operations/erase/queries.ts";

describe("owed erase", () => {
  it("confirms, keeps to its preview, and reports a running delivery", async () => {
    await using place = temporaryFile();
    const { storage } = await openStorage(place.url);
    await storage.migrate();
    await using outbox = bind(storage);
    const step = (n: number) => outbox.transaction((tx) => fire(tx, Stepped({ key: "zoe", n })));
    const first = (await step(1))!;
    const env = { DATABASE_URL: place.url, NO_COLOR: "1" };
    await using host = commandHost(env);

    for (const args of [["--yes"], ["--key", "a", "--key", "b", "--yes"], ["--key", "a", "--actor", "b", "--yes"]]) {
      const { code, stderr } = await host.relay(["erase", ...args]);
      assert.deepEqual([code, /requires either --event-id/.test(stderr)], [2, true], stderr);
    }
    assert.match((await host.relay(["erase", "--key", "zoe"])).stderr, /pass --yes/);
    const dry = JSON.parse((await host.relay(["erase", "--key", "zoe", "--dry-run"])).stdout);
    assert.deepEqual([dry.events, dry.dryRun], [1, true]);

    const args = ["erase", "--key", "zoe"];
    await using terminal = startOnTerminal(new URL("../../../relay.ts", import.meta.url), { args, env, columns: 200 });
    await terminal.shows("[y/N] ");
    const second = await step(2);
    terminal.type("y\r");
    await terminal.exited;
    assert.match(terminal.shown, new RegExp(`Still stored:.*1 matching event .*${second}.*incomplete; more rows`, "s"));
    assert.match(terminal.shown, /Erase 1 event with .*cannot be undone.*Erased 1 event with .*backups/s);
    assert.doesNotMatch(terminal.shown, /zoe/);
    assert.equal(JSON.parse((await host.relay(["show", first])).stdout).isErased, true);

    const [held] = await backendOf(storage).claim({
      worker: "a",
      receivers: [{ key: "walk", leaseMs: 600_000 }],
      limit: 1,
    });
    const busy = await host.relay([...args, "--yes"]);
    assert.deepEqual([busy.code, JSON.parse(busy.stdout).running], [3, 1]);
    assert.match(busy.stderr, /incomplete; some rows are in use, so run the command again/);
    await backendOf(storage).settle([{ fence: held!.fence, settlement: { kind: "succeeded" } }]);
    assert.equal((await host.relay([...args, "--yes"])).code, 0);
    const again = await host.relay([...args, "--yes"]);
    assert.deepEqual([again.code, /nothing matches/.test(again.stderr)], [0, true]);

    const cause = (await step(3))!;
    await causedBy(cause, () => outbox.transaction((tx) => fire(tx, Stepped({ key: "other", n: 1 }))));
    const all = JSON.parse((await host.relay([...args, "--include-caused", "--yes"])).stdout);
    assert.deepEqual([all.events, all.causedEventIds], [2, []]);

    const interrupted = (await step(4))!;
    await backendOf(storage).queries(erasureQueries).eraseEvents([interrupted]);
    const once = await host.relay([
      fileURLToPath(new URL("../../support/cli/apps/ordered.ts", import.meta.url)),
      "--once",
    ]);
    assert.equal(once.code, 0, once.stderr);
    assert.equal((await backendOf(storage).findEvents({ ids: [interrupted] }))[0]!.key, null);
  });

  it("exits with 3 while another event holds the key, and lists the id that erases it", async () => {
    await using place = temporaryFile();
    const { storage } = await openStorage(place.url);
    await storage.migrate();
    await using outbox = bind(storage);
    const step = (key: string) => outbox.transaction((tx) => fire(tx, Stepped({ key, n: 1 })));
    await step("zoe");
    const other = (await attributed({ correlationId: "zoe" }, () => step("order-7")))!;
    await using host = commandHost({ DATABASE_URL: place.url, NO_COLOR: "1" });

    for (const [flag, expected] of [["--dry-run", 0], ["--yes", 3]] as const) {
      const { code, stdout, stderr } = await host.relay(["erase", "--key", "zoe", flag]);
      const [{ kind, eventIds }, ...rest] = JSON.parse(stdout).remaining;
      assert.deepEqual([code, kind, eventIds, rest], [expected, "correlationId", [other], []]);
      assert.equal(/incomplete; other rows still hold the key/.test(stderr), expected === 3, stderr);
      assert.doesNotMatch(stdout + stderr, /zoe/);
    }
    assert.equal((await host.relay(["erase", "--event-id", other, "--yes"])).code, 0);
    const last = await host.relay(["erase", "--key", "zoe", "--yes"]);
    assert.deepEqual([last.code, JSON.parse(last.stdout).remaining], [0, []]);
  });
});

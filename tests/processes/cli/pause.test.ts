import assert from "node:assert/strict";
import { it } from "node:test";
import { fire } from "../../../mod.ts";
import { openStorage } from "../../../src/cli/open_storage.ts";
import { freshDatabase, temporaryFile } from "../../support/databases.ts";
import bind, { Stepped } from "../../support/cli/apps/ordered.ts";
import { app, commandHost } from "../../support/cli/command.ts";

for (const [name, open] of Object.entries({ libSQL: temporaryFile, Postgres: freshDatabase })) {
  it(`owed pause and resume work with and without the application, on ${name}`, async () => {
    await using place = await open();
    const { storage } = await openStorage(place.url);
    await storage.migrate();
    await using outbox = bind(storage);
    const id = await outbox.transaction((tx) => fire(tx, Stepped({ key: "k", n: 2 })));
    await using host = commandHost({ DATABASE_URL: place.url });
    const json = async (...args: string[]) => {
      const { code, stdout, stderr } = await host.relay(args);
      assert.equal(code, 0, stderr);
      return JSON.parse(stdout);
    };
    const shop = app("ordered");

    assert.equal((await json("pause", shop, "--receiver", "walk", "--dry-run")).owed, 1);
    for (
      const [args, error] of [
        [[], /either --receiver KEY or --lane NAME/],
        [["walk"], /name a receiver with --receiver KEY/],
        [["--receiver", "wakl"], /"walk"/],
        [["--lane", "slow"], /the lanes are default/],
        [["--lane", "default", "--until", "2001-01-01"], /has passed/],
      ] as const
    ) {
      const { code, stderr } = await host.relay(["pause", shop, ...args]);
      assert.equal(code, 2);
      assert.match(stderr, error);
    }
    assert.match((await host.relay(["unpause", shop])).stderr, /did you mean the command "resume"/);
    assert.deepEqual((await json("status")).pauses, []);

    await json("pause", "--receiver", "walk", "--reason", "bad deploy", "--until", "2100-01-01");
    await json("pause", shop, "--lane", "default", "--for", "2h");
    await host.relay(["run", shop, "--once"]);
    assert.equal((await json("status")).pauses[0].until, "2100-01-01T00:00:00.000Z");
    assert.equal((await json("show", id!)).deliveries[0].waiting.reason, "paused");
    assert.equal((await json("resume", "--receiver", "walk")).remaining[0].name, "default");
    assert.equal((await json("resume", "--receiver", "plain")).resumed, null);
    assert.equal((await json("resume", "--lane", "slow")).resumed, null);
    await json("resume", "--lane", "default");
    const acme = ["--receiver", "walk", "--target", "acme"];
    assert.equal((await json("pause", ...acme)).owed, 0);
    assert.equal((await json("cancel", ...acme, "--reason", "gone", "--yes")).cancelled, 0);
    assert.equal((await json("resume", "--receiver", "walk")).remaining[0].target, "acme");
    assert.equal((await json("resume", ...acme)).resumed.target, "acme");
    await host.relay(["run", shop, "--once"]);
    assert.equal((await json("status")).owed, 0);
  });
}

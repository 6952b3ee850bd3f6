import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, it } from "node:test";
import { databaseLabel } from "../../../src/cli/open_storage.ts";
import { freshDatabase, temporaryFile } from "../../support/databases.ts";
import { relay } from "../../support/cli/command.ts";
import { places, shop } from "../../support/cli/shop.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { checkQueries } from "../../../src/operations/checks/queries.ts";

for (const [name, open] of Object.entries(places)) {
  describe(`a command line that names no application, on ${name}`, () => {
    it("runs commands that need only the tables, and names the database", async () => {
      await using given = await shop(await open());
      const [id] = await given.fire(3);
      await given.command("run", "--once");
      const bare = async (...args: string[]) => {
        const { code, stdout, stderr } = await given.bare(...args);
        assert.match(stderr, /^owed: no application named; on the tables of \S+$/, args.join(" "));
        assert.equal(code, 0, args.join(" "));
        return JSON.parse(stdout);
      };
      assert.equal((await bare("status")).dead, 3);
      assert.equal((await bare("dead")).count, 3);
      assert.equal((await bare("show", id!)).name, "cli.noted");
      assert.equal((await bare("events")).events.length, 3);
      assert.deepEqual(await bare("requeue", "--receiver", "fail"), { requeued: 3, dryRun: false });
      assert.deepEqual(await bare("cancel", "--event-id", id!, "--reason", "a test", "--yes"), {
        cancelled: 1,
        dryRun: false,
        skipped: { succeeded: 1 },
      });
      assert.deepEqual(await given.statuses(), { succeeded: 3, pending: 2, cancelled: 1 });
      assert.deepEqual(await bare("prune", "--older-than", "1d", "--yes"), { events: 0, deliveries: 0, dryRun: false });
      assert.match((await given.bare("migrate")).stdout, /^Nothing to apply/);
    });

    it("does not register or announce receivers named on the command line", async () => {
      await using given = await shop(await open());
      await given.fire(1);
      await given.command("run", "--once");
      const { code, stderr } = await given.bare("requeue", "--receiver", "fial");
      assert.match(
        stderr,
        /Cannot requeue what is owed to receiver "fial" \(did you mean "fail"\?\): no process has registered/,
      );
      assert.equal(code, 2);
      await given.bare("requeue", "--receiver", "fail");
      const announced = (await backendOf(given.outbox.storage).queries(checkQueries).inspect()).announced.map((
        { app },
      ) => app);
      assert.deepEqual([...new Set(announced)], ["app"], "Only the relay has announced its receivers");
    });

    it("does not prune with the default retention", async () => {
      await using given = await shop(await open());
      for (const args of [["--yes"], ["--dry-run"]]) {
        const { code, stdout, stderr } = await given.bare("prune", ...args);
        assert.match(stderr, /prune requires --older-than or an application/);
        assert.deepEqual([code, stdout], [2, ""]);
      }
    });
  });
}

it("the password of the database is never shown", async () => {
  await using place = await freshDatabase();
  const url = new URL(place.url);
  url.password = "s3cret";
  const env = { DATABASE_URL: url.href };
  for (const args of [["migrate"], ["status"], ["check"], ["quiet"], ["--once"]]) {
    const { stdout, stderr } = await relay(args, { env });
    assert.match(stderr, /^owed: no application named; .* postgres:\/\//, args.join(" "));
    assert.doesNotMatch(stdout + stderr, /s3cret/, args.join(" "));
  }
});

it("lets the example use its own file when no database is configured", async () => {
  await using file = temporaryFile();
  const options = { cwd: file.path.replace(/[^/]*$/, ""), env: { DATABASE_URL: "" } };
  const id = "01890a5d-ac96-774b-bcce-b302099a8057";
  const { code, stderr } = await relay(["replay", id, "--yes"], options);
  const [first, second] = stderr.split("\n");
  assert.match(first!, /; this is the example shop, on the libSQL file \/.*owed\.db, as DATABASE_URL is not set$/);
  assert.match(second!, /no event found/);
  assert.equal(code, 3);
});

it("reports from the example shop's file only after the shop has created it", async () => {
  await using file = temporaryFile();
  const cwd = dirname(file.path);
  const options = { cwd, env: { DATABASE_URL: "" } };
  const refused = await relay(["status"], options);
  assert.match(
    refused.stderr,
    /^owed: Cannot choose a database: .*, or name the module .*\.\/outbox\.ts$/,
  );
  assert.deepEqual([refused.code, existsSync(join(cwd, "owed.db"))], [2, false]);
  assert.equal((await relay(["--once"], options)).code, 0);
  assert.equal((await relay(["status"], options)).code, 0);
});

it("identifies a database by host and name, or by file", () => {
  const places = {
    "postgres://ann@db:5432/shop": "db:5432/shop",
    "postgres://db/shop": "db/shop",
    "libsql://shop.example": "shop.example",
    "file:/srv/shop.db": "/srv/shop.db",
    "file:///srv/shop.db": "/srv/shop.db",
    ":memory:": ":memory:",
  };
  for (const [address, place] of Object.entries(places)) assert.equal(databaseLabel(address), place);
});

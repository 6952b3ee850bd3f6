import { createClient } from "@libsql/client";
import assert from "node:assert/strict";
import { it } from "node:test";
import { fire } from "../../../mod.ts";
import { textOf } from "../../../src/cli/commands/quiet.ts";
import { openStorage } from "../../../src/cli/open_storage.ts";
import { temporaryFile } from "../../support/databases.ts";
import bind, { Noted } from "../../support/cli/apps/function.ts";
import { app, relay } from "../../support/cli/command.ts";

it("prune counts and deletes only after confirmation; quiet receivers exit with 3", async () => {
  await using file = temporaryFile();
  const command = (...args: string[]) =>
    relay([args[0]!, app("function"), ...args.slice(1)], { env: { DATABASE_URL: file.url } });
  const { storage } = await openStorage(file.url);
  await storage.migrate();
  await using outbox = bind(storage);
  await outbox.transaction(async (tx) => {
    for (const n of [1, 2, 3, 4]) await fire(tx, Noted({ n }));
  });
  assert.match((await command("run", "--once")).stdout, /^\{"dead":4,.*"succeeded":4\}$/);
  const client = createClient({ url: file.url });
  await client.execute(`update owed_events set recorded_at = recorded_at - 40 * 86400000000`);
  await client.execute(
    `update owed_deliveries set completed_at = completed_at - 40 * 86400000000 where status = 'dead'`,
  );
  client.close();

  assert.deepEqual(JSON.parse((await command("prune", "--yes")).stdout), { events: 0, deliveries: 0, dryRun: false });
  const counted = await command("prune", "--older-than", "30d", "--dry-run");
  assert.deepEqual([JSON.parse(counted.stdout), counted.code], [{ events: 4, deliveries: 8, dryRun: true }, 0]);
  const unasked = await command("prune", "--older-than", "30d");
  assert.deepEqual([unasked.code, unasked.stdout], [2, ""]);
  assert.match(unasked.stderr, /--yes to confirm; --dry-run shows/);
  const some = await command("prune", "--older-than", "30d", "--limit", "1", "--batch-rows", "1", "--yes", "--json");
  assert.deepEqual(JSON.parse(some.stdout), { events: 1, deliveries: 2, dryRun: false });
  const rest = await command("prune", "--older-than", "30d", "--yes");
  assert.deepEqual([JSON.parse(rest.stdout), rest.code], [{ events: 3, deliveries: 6, dryRun: false }, 0]);

  const found = await command("quiet", "--within", "7d");
  assert.deepEqual([JSON.parse(found.stdout), found.code], [
    { receivers: [{ receiverKey: "fail", eventNames: ["cli.noted"], lastSucceededAt: null }] },
    3,
  ]);
  assert.equal((await command("quiet", "--json", "--within", "1ms")).code, 3);
});

it("exits with 0 when no receiver is quiet", async () => {
  const { code, stdout } = await relay(["quiet", app("nobody")]);
  assert.deepEqual([code, JSON.parse(stdout)], [0, { receivers: [] }]);
});

it("rejects invalid durations and sizes", async () => {
  const refused: [string[], RegExp][] = [
    [["prune", "--older-than", "soon"], /`--older-than`.*7d.*"soon"/],
    [["prune", "--older-than", "0"], /`--older-than`/],
    [["prune", "--older-than", "99999999d"], /`--older-than`/],
    [["prune", "--batch-rows", "0"], /`--batch-rows`/],
    [["prune", "--batch-rows", "2.5"], /`--batch-rows`/],
    [["prune", "--limit", "-1"], /`--limit`/],
    [["quiet", "--within", "a week"], /`--within`.*7d/],
  ];
  await Promise.all(refused.map(async ([args, says]) => {
    const { code, stderr } = await relay(args);
    assert.equal(code, 2, stderr);
    assert.match(stderr, says);
  }));
});

it("prints quiet receivers as a table on a terminal", () => {
  const at = new Date("2026-01-02T03:04:05Z");
  assert.equal(
    textOf([
      { receiverKey: "stock.reserve", eventNames: ["orders.placed"], lastSucceededAt: at },
      { receiverKey: "audit", eventNames: [], lastSucceededAt: null },
    ]).join("\n"),
    [
      "receiver       event                      last success",
      "stock.reserve  orders.placed  2026-01-02T03:04:05.000Z",
      "audit          every event                       never",
    ].join("\n"),
  );
  assert.equal(textOf([]).join("\n"), "No receiver is quiet.");
});

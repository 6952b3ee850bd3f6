import assert from "node:assert/strict";
import { it } from "node:test";
import { createOutbox, event, fire, receiver } from "@owed/outbox";
import { postgresStorage } from "@owed/outbox/postgres";
import { app, commandHost } from "../../support/cli/command.ts";
import { freshDatabase, temporaryFile } from "../../support/databases.ts";
import { assertKeepsToExistingTables } from "../../suite/other_tables.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const ARGUMENTS: Record<string, readonly string[]> = {
  requeue: ["--receiver", "mail"],
  retry: ["--receiver", "mail"],
  pause: ["--receiver", "mail"],
  resume: ["--receiver", "mail"],
  cancel: ["--receiver", "mail", "--reason", "test", "--yes"],
  dismiss: ["--receiver", "mail", "--reason", "test", "--yes"],
  show: ["1"],
  prune: ["--older-than", "30d", "--yes"],
  messages: ["dead"],
  erase: ["--key", "user-7", "--yes"],
};

it("every command that a load error names works from DATABASE_URL and OWED_SCHEMA alone", async () => {
  await using database = await freshDatabase();
  await using host = commandHost({ DATABASE_URL: database.url, OWED_SCHEMA: "shop" });
  const failure = await host.relay(["migrate", app("throws")]);
  const named = /needs no module for: ([^.]+)\./.exec(failure.stderr)![1]!.split(", ");

  await host.relay(["migrate"]);
  const Registered = event("registered", { key: () => "user-7" });
  const storage = backendOf(postgresStorage(database.url, { schema: "shop" }));
  await using outbox = createOutbox({ storage, receivers: [receiver(Registered, "mail", () => {})] });
  await outbox.transaction((tx) => fire(tx, Registered({})));

  for (const name of named) {
    const { code, stderr } = await host.relay([name, ...ARGUMENTS[name] ?? []]);
    assert.equal(code, 0, `${name}: ${stderr}`);
    assert.match(stderr, /no application named; on the tables of/, name);
  }
  assert.deepEqual((await storage.findDeliveries({})).map(({ status }) => status), ["cancelled"]);
});

it("a command does not take the default schema if the outbox has another", async () => {
  await using database = await freshDatabase();
  await assertKeepsToExistingTables(database.url, "OWED_SCHEMA", "owed");
});

it("a command does not take the default prefix if a file's outbox has another", async () => {
  await using file = temporaryFile();
  await assertKeepsToExistingTables(file.url, "OWED_PREFIX", "owed_");
});

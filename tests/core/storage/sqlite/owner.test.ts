import assert from "node:assert/strict";
import { chmodSync, readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import process from "node:process";
import { it } from "node:test";
import { claim, fire, GivenFile } from "./given.ts";
import { monitorQueries } from "../../../../src/operations/monitor/queries.ts";

const NOBODY = 65534;

/** Runs work as a user with read-only access to the folder's files. */
async function asStranger<R>(folder: string, work: () => Promise<R>): Promise<R> {
  for (const name of readdirSync(folder)) chmodSync(join(folder, name), 0o444);
  chmodSync(folder, 0o555);
  // Root ignores file permissions.
  const isRoot = process.getuid!() === 0;
  if (isRoot) process.seteuid!(NOBODY);
  try {
    return await work();
  } finally {
    if (isRoot) process.seteuid!(0);
    chmodSync(folder, 0o755);
    for (const name of readdirSync(folder)) chmodSync(join(folder, name), 0o644);
  }
}

it("libSQL: another user's file is readable, and writes fail with the reason", async () => {
  await using given = await GivenFile.migrated();
  const owner = given.storage();
  await fire(owner);
  await asStranger(dirname(given.file.path), async () => {
    const stranger = given.storage();
    assert.equal((await stranger.queries(monitorQueries).health()).owed, 1);
    await assert.rejects(fire(stranger), /Cannot write to the database: .* is read-only/);
    await assert.rejects(claim(stranger), /is read-only/);
    const [missing] = await stranger.missingPrivileges({ prunes: true, ordered: false });
    assert.equal(missing?.what, "write: the database is read-only");
  });
  assert.equal((await claim(owner)).length, 1);
});

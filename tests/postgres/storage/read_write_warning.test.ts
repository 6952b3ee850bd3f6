import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { describe, it } from "node:test";
import { pathToFileURL } from "node:url";
import { Pool } from "pg";
import postgres3 from "postgres3";
import { createOutbox, deliverPending, type Storage } from "../../../mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { freshDatabase } from "../../support/databases.ts";
import { root } from "../../support/doc_pages.ts";
import { postgresJsVersions } from "../../support/postgresjs.ts";

type Driver = typeof postgres3;
/** Makes a storage from a URL without parameters. */
type Open = (url: string, driver: Driver, stack: AsyncDisposableStack) => Storage;

const READ_WRITE = "?target_session_attrs=read-write";
const postgres4 = postgresJsVersions["postgres.js 4"];

/** The last release that accepts a standby. */
async function importVersion43(): Promise<Driver> {
  const prefix = join(root, "tools/node_modules/.cache/postgres-4.3.0");
  const entry = join(prefix, "node_modules/postgres/src/index.js");
  const flags = ["--prefix", prefix, "--no-audit", "--no-fund", "--loglevel=error"];
  if (!existsSync(entry)) execFileSync("npm", ["install", ...flags, "postgres@4.3.0"], { stdio: "pipe" });
  return (await import(pathToFileURL(entry).href)).default;
}

/** Uses a storage on a new database, whose server the URL lists `hostCount` times, and returns the warnings. */
async function warningsOf(open: Open, driver: Driver, hostCount = 2): Promise<string[]> {
  await using database = await freshDatabase();
  await using stack = new AsyncDisposableStack();
  const logs = await recordLogs();
  const url = new URL(database.url);
  url.password ||= "secret-password";
  const withHosts = url.href.replace(url.host, Array(hostCount).fill(url.host).join());
  await using outbox = createOutbox({ storage: open(withHosts, driver, stack), receivers: [] });
  await outbox.storage.migrate();
  await outbox.transaction(() => Promise.resolve());
  await deliverPending(outbox);
  assert.ok(!logs.everything.includes("secret-password"));
  return logs.problems();
}

const inUrl: Open = (url, driver) => postgresStorage(url + READ_WRITE, { driver });

const WAYS: Record<string, Open> = {
  "in a URL": inUrl,
  "in a factory's options": (url, driver) =>
    postgresStorage((options) => driver(url, { ...options, target_session_attrs: "read-write" })),
  "in a shared client": (url, driver, stack) =>
    postgresStorage(stack.adopt(driver(url + READ_WRITE, { onnotice() {} }), (sql) => sql.end())),
  "in PGTARGETSESSIONATTRS": (url, driver, stack) => {
    process.env.PGTARGETSESSIONATTRS = "read-write";
    stack.defer(() => void delete process.env.PGTARGETSESSIONATTRS);
    return postgresStorage((options) => driver(url, options));
  },
};

for (const [way, open] of Object.entries(WAYS)) {
  describe(`target_session_attrs=read-write ${way}`, () => {
    for (const [version, load] of [["3", () => postgres3], ["4.3", importVersion43]] as const) {
      it(`gets one warning with its remedy on postgres.js ${version}`, async () => {
        const warnings = await warningsOf(open, await load());
        assert.equal(warnings.length, 1);
        assert.match(
          warnings[0]!,
          /accepts a standby.*Set target_session_attrs=primary, or upgrade to postgres\.js 4\.4/,
        );
      });
    }

    it("gets no warning on the current postgres.js 4", async () => {
      assert.deepEqual(await warningsOf(open, postgres4), []);
    });
  });
}

describe("the warning about standbys", () => {
  it("leaves the value as it is", async () => {
    const values = new Set<unknown>();
    await warningsOf((url, driver, stack) => {
      const sql = stack.adopt(driver(url + READ_WRITE, { onnotice() {} }), (sql) => sql.end());
      stack.defer(() => void values.add(sql.options.target_session_attrs));
      return postgresStorage(sql);
    }, postgres3);
    assert.deepEqual([...values], ["read-write"]);
  });

  it("is not printed for one host", async () => {
    assert.deepEqual(await warningsOf(inUrl, postgres3, 1), []);
  });

  it("is not printed for target_session_attrs=primary", async () => {
    const open: Open = (url, driver) => postgresStorage(`${url}?target_session_attrs=primary`, { driver });
    assert.deepEqual(await warningsOf(open, postgres3), []);
  });

  it("is not printed for pg", async () => {
    const open: Open = (url) =>
      postgresStorage((options) => new Pool({ connectionString: url + READ_WRITE, ...options }));
    assert.deepEqual(await warningsOf(open, postgres3, 1), []);
  });
});

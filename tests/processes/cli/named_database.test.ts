/** A command works on the database that the user named, or says that it does not. */
import assert from "node:assert/strict";
import { readdirSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import process from "node:process";
import { describe, it } from "node:test";
import { app, relay } from "../../support/cli/command.ts";
import { freshDatabase, temporaryFile } from "../../support/databases.ts";

interface Given {
  /** How the entry point passes its application; see apps/entry.ts. */
  readonly form?: string;
  readonly files?: Record<string, string>;
  readonly env?: Record<string, string>;
}

/** Runs a command in a new folder. `migrated` lists the databases that it wrote to. */
async function run(args: readonly string[], { form = "load", files = {}, env = {} }: Given) {
  await using file = temporaryFile();
  const cwd = dirname(file.path);
  for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, name), text);
  const { code, stderr } = await relay(args, {
    entry: app("entry"),
    cwd,
    env: { DATABASE_URL: "", NODE_ENV: "", OWED_TEST_FORM: form, ...env },
  });
  const migrated = readdirSync(cwd).filter((name) => name.endsWith(".db") && statSync(join(cwd, name)).size > 0);
  return { code, migrated, stderr };
}

const MIGRATE = ["migrate", "--env-file", "prod.env"];
const PROD = { "prod.env": "DATABASE_URL=file:prod.db" };

describe("an entry point that loads its application", () => {
  for (const form of ["load", "load of an export", "function of a storage"]) {
    it(`follows --env-file silently, given a ${form}`, async () => {
      assert.deepEqual(await run(MIGRATE, { form, files: PROD }), { code: 0, migrated: ["prod.db"], stderr: "" });
    });
  }

  it("shows help and its version without loading it", async () => {
    for (const args of [["--help"], ["migrate", "--help"], ["--version"]]) {
      assert.deepEqual(await run(args, { form: "load that throws" }), { code: 0, migrated: [], stderr: "" });
    }
  });

  it("reports a module that throws on one line", async () => {
    const { code, stderr } = await run(["status"], { form: "load that throws" });
    assert.match(stderr, /^owed: Cannot load the application .*\(the mail server is not configured\)\. .*$/);
    assert.equal(code, 1);
  });

  for (const form of ["no braces", "misspelled", "not a function"]) {
    it(`shows the right form for the mistake "${form}"`, async () => {
      const { code, migrated, stderr } = await run(["migrate"], { form, env: { DATABASE_URL: "file:prod.db" } });
      assert.match(stderr, /^owed: Cannot use .*relay\(\).* load/);
      assert.deepEqual([code === 0, migrated], [false, []]);
    });
  }
});

describe("an application that opens its own database", () => {
  for (const form of ["load", "function of an outbox"]) {
    it(`may differ from DATABASE_URL, as beside a pooler, given a ${form}`, async () => {
      const env = { DATABASE_URL: "libsql://127.0.0.1:1?authToken=secret", SHOP_URL: "file:shop.db" };
      const { code, migrated, stderr } = await run(["migrate"], { form, env });
      assert.deepEqual([code, migrated, stderr], [0, ["shop.db"], ""]);
    });
  }

  it("does not take a storage's label for another database", async () => {
    const ended = await run(["migrate"], { env: { DATABASE_URL: "file:prod.db", SHOP_LABEL: "the shop's" } });
    assert.deepEqual(ended, { code: 0, migrated: ["prod.db"], stderr: "" });
  });

  it("needs no DATABASE_URL if its function ignores the storage", async () => {
    const { code, migrated } = await run(["migrate"], { form: "function of an outbox" });
    assert.deepEqual([code, migrated], [0, ["fallback.db"]]);
  });

  it("warns if the environment overrides the URL in --env-file", async () => {
    const given = { files: { "prod.env": "SHOP_URL=file:prod.db" }, env: { SHOP_URL: "file:dev.db" } };
    assert.match((await run(MIGRATE, given)).stderr, /^owed: warning: SHOP_URL is already set/);
  });
});

describe("OWED_SCHEMA and OWED_PREFIX", () => {
  it("cause a warning where they do not apply", async () => {
    await using database = await freshDatabase();
    const cases: [args: string[], env: Record<string, string>, warning: RegExp | null][] = [
      [[], { OWED_SCHEMA: "eu" }, /warning: ignored OWED_SCHEMA/],
      [[app("function")], { OWED_SCHEMA: "eu" }, /warning: ignored OWED_SCHEMA/],
      [[app("bound")], { OWED_PREFIX: "eu_" }, /warning: ignored OWED_PREFIX/],
      [[], { OWED_PREFIX: "eu_", DATABASE_URL: database.url }, /warning: ignored OWED_PREFIX/],
      [[], { OWED_SCHEMA: "eu", DATABASE_URL: database.url }, null],
      [[], { OWED_SCHEMA: "eu", OWED_PREFIX: "eu_" }, null],
    ];
    for (const [args, env, warning] of cases) {
      const { code, stderr } = await relay(["migrate", ...args], { env });
      if (warning === null) assert.doesNotMatch(stderr, /warning/);
      else assert.match(stderr, warning);
      assert.equal(code, 0);
    }
  });
});

if (process.versions.bun) {
  describe("beside a .env that Bun has loaded", () => {
    const files = { ...PROD, ".env": "DATABASE_URL=file:dev.db" };
    // Bun does not replace a variable that is set, even to nothing.
    const env = { DATABASE_URL: undefined as never };

    it("a loaded application follows --env-file", async () => {
      assert.deepEqual(await run(MIGRATE, { files, env }), { code: 0, migrated: ["prod.db"], stderr: "" });
    });

    for (
      const url of [
        "file:$NAME.db",
        "file:${NAME}.db",
        "file:${UNSET:-dev}.db",
        "file:${UNSET:-${NAME}}.db",
        "file:dev${UNSET}.db",
        "'file:$NAME.db'",
        "file:de\\$v.db",
      ]
    ) {
      it(`--env-file overrides the URL ${url}, which Bun has expanded`, async () => {
        const files = { ...PROD, ".env": `NAME=dev\nDATABASE_URL=${url}` };
        assert.deepEqual(await run(MIGRATE, { files, env }), { code: 0, migrated: ["prod.db"], stderr: "" });
      });
    }

    it("the shell's URL wins although .env refers to it", async () => {
      const files = { ...PROD, ".env": "DATABASE_URL=${DATABASE_URL:-file:dev.db}" };
      const { migrated, stderr } = await run(MIGRATE, { files, env: { DATABASE_URL: "file:shell.db" } });
      assert.match(stderr, /DATABASE_URL is already set/);
      assert.deepEqual(migrated, ["shell.db"]);
    });

    it("the command warns if --env-file leaves the database to .env", async () => {
      const { stderr } = await run(MIGRATE, { files: { ...files, "prod.env": "DATABSE_URL=file:prod.db" }, env });
      assert.match(stderr, /^owed: warning: this command takes DATABASE_URL from \.env, .*--no-env-file$/);
    });
  });
}

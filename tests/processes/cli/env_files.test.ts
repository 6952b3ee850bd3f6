import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { describe, it } from "node:test";
import { extractCommonOptions } from "../../../src/cli/arguments.ts";
import { loadEnvFiles } from "../../../src/cli/env_files.ts";
import { temporaryFile } from "../../support/databases.ts";
import { app, relay } from "../../support/cli/command.ts";

/** Loads the files into this process, and returns the value that they give OWED_TEST_VALUE. */
async function valueOf(...contents: (string | Uint8Array)[]): Promise<string | undefined> {
  await using file = await temporaryFile();
  contents.forEach((content, index) => writeFileSync(file.path + index, content));
  try {
    loadEnvFiles(contents.map((_, index) => file.path + index));
    return process.env.OWED_TEST_VALUE;
  } finally {
    delete process.env.OWED_TEST_VALUE;
    delete process.env.OWED_TEST_PART;
  }
}

describe("--env-file", () => {
  it("is accepted anywhere before --, and needs a path", () => {
    assert.deepEqual(extractCommonOptions(["--env-file", "a", "status", "--ENV-FILE=B", "--", "--env-file=c"]), {
      outboxes: [],
      envFiles: ["a", "B"],
      line: ["status", "--", "--env-file=c"],
    });
    for (const args of [["--env-file"], ["--env-file="], ["--env-file", "--once"]]) {
      assert.throws(() => extractCommonOptions(args), /needs a path/);
    }
  });

  it("reads files as editors and shells save them", async () => {
    const value = "postgres://zoë:pa$word@db/shop?a=b";
    const line = `OWED_TEST_VALUE=${value}`;
    const files = [
      line,
      `\ufeff${line}\r\n`,
      `# shop\r${line}\r`,
      `\n  ${line} \t\n\n`,
      `export OWED_TEST_VALUE = "${value}" # production\n`,
      `OWED_TEST_VALUE=old\nOWED_TEST_VALUE='${value}'\n# OWED_TEST_VALUE=new`,
    ];
    for (const file of files) assert.equal(await valueOf(file), value, JSON.stringify(file));
  });

  it("prefers the environment, then the last file", async () => {
    assert.equal(await valueOf("OWED_TEST_VALUE=first", "OWED_TEST_VALUE=last", "# empty\n"), "last");
    process.env.OWED_TEST_VALUE = "set";
    assert.equal(await valueOf("OWED_TEST_VALUE=file"), "set");
  });

  it("expands known references outside single quotes", async () => {
    assert.equal(await valueOf("OWED_TEST_PART=a\nOWED_TEST_VALUE=${OWED_TEST_PART}b"), "ab");
    assert.equal(await valueOf("OWED_TEST_VALUE=a", 'OWED_TEST_VALUE="${OWED_TEST_VALUE}b"'), "ab");
    assert.equal(await valueOf("OWED_TEST_PART=a\nOWED_TEST_VALUE='${OWED_TEST_PART}'"), "${OWED_TEST_PART}");
    assert.equal(await valueOf("OWED_TEST_VALUE=${OWED_TEST_VALUE}"), "${OWED_TEST_VALUE}");
  });

  it("refuses a database URL with an unknown reference, and does not quote it", async () => {
    for (const url of ["postgres://shop:${secret}@db/shop", "file:${secret:-shop}.db"]) {
      await assert.rejects(valueOf(`OWED_TEST_VALUE=${url}`), /database: OWED_TEST_VALUE in --env-file(?!.*secret)/);
    }
    process.env.OWED_TEST_VALUE = "file:set.db";
    assert.equal(await valueOf("OWED_TEST_VALUE=file:${secret}.db"), "file:set.db");
  });

  it("accepts a line that only names a database setting", async () => {
    for (const line of ["export DATABASE_URL", "PGPASSWORD "]) {
      assert.equal(await valueOf(`OWED_TEST_VALUE=a\n${line}`), "a");
    }
  });

  it("refuses a malformed database setting, instead of using an earlier or default one", async () => {
    const lines = [
      'DATABASE_URL="postgres://u:secret@db/shop',
      'SHOP_DB_URL="file:secret.db',
      "DATABASE_URL file:secret.db",
      "OWED_SCHEMA: secret",
      "OWED_SCHEMA secret",
      "set PGHOST=secret",
      "$env:PGHOST = secret",
      'declare -x DATABASE_URL="file:secret.db"',
      "ENV SHOP_DB_URL=file:secret.db",
      "setenv PGHOST secret",
    ];
    for (const line of lines) {
      await assert.rejects(valueOf(`OWED_TEST_VALUE=a\n${line}`), /Cannot choose a database: line 2 (?!.*secret)/);
    }
  });

  it("refuses a file that is not UTF-8", async () => {
    await assert.rejects(valueOf(Buffer.from("\ufeffOWED_TEST_VALUE=a", "utf16le")), /it is not UTF-8/);
  });

  it("rejects a missing file, and one without variables", async () => {
    assert.throws(() => loadEnvFiles(["missing.env"]), /Cannot read --env-file missing\.env/);
    await assert.rejects(valueOf('{ "url": "postgres://u:secret@db/shop?a=b" }'), /of the form NAME=value$/);
  });

  it("warns of malformed lines, and when the environment selects another database", async () => {
    await using file = await temporaryFile();
    const cwd = file.path;
    mkdirSync(cwd);
    writeFileSync(join(cwd, "shop.env"), "DATABASE_URL=file:shop.db\nMAIL_KEY secret");
    const { stderr } = await relay(["migrate", "--env-file", "shop.env"], {
      cwd,
      env: { DATABASE_URL: "file:set.db" },
    });
    assert.match(stderr, /ignored line 2 of shop\.env.*\n.*DATABASE_URL is already set/);
    assert.doesNotMatch(stderr, /secret/);
    assert.deepEqual(readdirSync(cwd).filter((name) => name.endsWith(".db")), ["set.db"]);
  });
});

it("names an unused .env file for an application that opens its own database, or fails to load", async () => {
  await using file = await temporaryFile();
  const cwd = file.path;
  mkdirSync(join(cwd, ".env"), { recursive: true }); // as for a Python virtual environment
  writeFileSync(join(cwd, ".env.local"), "DATABASE_URL=postgres://shop:secret@127.0.0.1/shop");
  for (const [name, exitCode] of [["bound", 0], ["throws", 1]] as const) {
    const { code, stderr } = await relay(["migrate", app(name)], { cwd, env: { DATABASE_URL: "", NODE_ENV: "" } });
    assert.match(stderr, /DATABASE_URL is not set.*pass --env-file \.env\.local/);
    assert.doesNotMatch(stderr, /secret/);
    assert.equal(code, exitCode);
  }
});

describe("an application that fails to load beside environment files", () => {
  const SECRET = { ".env": "OWED_TEST_VALUE=secret" };

  /** Runs the command on a module that throws, and returns its warnings. */
  async function warningsFor(
    files: Record<string, string>,
    { args = [] as string[], env = {}, source = 'throw new Error("no key");' } = {},
  ): Promise<string[]> {
    await using file = await temporaryFile();
    const cwd = file.path;
    mkdirSync(cwd);
    // Bun would load the files itself.
    const all = { ...files, "outbox.mjs": source, "bunfig.toml": "env = false" };
    for (const [name, text] of Object.entries(all)) writeFileSync(join(cwd, name), text);
    const { code, stderr } = await relay(["migrate", "./outbox.mjs", ...args], { cwd, env: { NODE_ENV: "", ...env } });
    assert.equal(code, 1);
    assert.match(stderr, /no key/);
    assert.doesNotMatch(stderr, /secret/);
    return stderr.split("\n").filter((line) => line.startsWith("owed: warning:"));
  }

  const ADVICE = "owed: warning: variables in .env are not set; if the application needs them, pass --env-file .env";

  it("suggests --env-file whatever the file sets", async () => {
    assert.deepEqual(await warningsFor(SECRET), [ADVICE]);
  });

  it("suggests it when the module's function throws", async () => {
    const source = 'export default () => { throw new Error("no key"); };';
    assert.deepEqual(await warningsFor(SECRET, { source }), [ADVICE]);
  });

  it("gives the advice once if the file names the database", async () => {
    const source = 'export default () => { throw new Error("no key"); };';
    const files = { ".env": "DATABASE_URL=postgres://shop:secret@127.0.0.1/shop" };
    const warnings = await warningsFor(files, { source, env: { DATABASE_URL: "" } });
    assert.match(warnings.join("\n"), /^.*pass --env-file \.env$/);
  });

  it("lists several files in one warning, with the overriding one last", async () => {
    const files = { ...SECRET, ".env.local": "DATABASE_URL=postgres://shop:secret@127.0.0.1/shop" };
    const warnings = await warningsFor(files, { env: { DATABASE_URL: "" } });
    assert.match(warnings.join("\n"), /^.*pass --env-file \.env --env-file \.env\.local$/);
  });

  it("suggests nothing if the variables are set, or the user has named a file", async () => {
    assert.deepEqual(await warningsFor(SECRET, { env: { OWED_TEST_VALUE: "set" } }), []);
    const files = { ...SECRET, "live.env": "OWED_TEST_PART=secret" };
    assert.deepEqual(await warningsFor(files, { args: ["--env-file", "live.env"] }), []);
  });
});

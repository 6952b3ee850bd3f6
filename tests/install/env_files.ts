import assert from "node:assert/strict";
import { globSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { startExecutable } from "../support/processes.ts";
import { env } from "./project.ts";

const BUN_RUN = "bun run --bun owed";
const ON_BUN = [BUN_RUN, "bun x --no-install --bun owed", "bun node_modules/@owed/outbox/bin/owed.js"];
const ELSEWHERE = ["npx --no -- owed", "bun run owed", "deno run -A node_modules/@owed/outbox/bin/owed.js"];
const SHOP = { ".env": "DATABASE_URL=file:shop.db\n" };

/** Tests which database the command uses, for each way of starting it in an installed application. */
export function readsEnvFiles(cwd: string): void {
  async function migrate(line: string, files: Record<string, string>): Promise<{ database: string; stderr: string }> {
    for (const name of globSync([".env*", "*.db*", "bunfig.toml"], { cwd })) rmSync(join(cwd, name));
    for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, name), text);
    const args = [
      "-u",
      "DATABASE_URL",
      "-u",
      "NODE_ENV",
      "-u",
      "PGHOST",
      "-u",
      "PGDATABASE",
      ...line.split(" "),
      "migrate",
    ];
    await using command = startExecutable("env", { cwd, env, args });
    const { code } = await command.exited;
    const written = globSync("*.db", { cwd }).filter((name) => statSync(join(cwd, name)).size > 0);
    assert.equal(code, written.length > 0 ? 0 : 2, command.stderr.join("\n"));
    return { database: written.join(), stderr: command.stderr.join("\n") };
  }

  for (const line of ON_BUN) {
    it(`${line} follows Bun's file order and expansion`, async () => {
      const files = { ...SHOP, ".env.local": "SHOP=local\r\nDATABASE_URL=file:$SHOP.db\r\n" };
      assert.equal((await migrate(line, files)).database, "local.db");
    });
  }

  for (const line of ELSEWHERE) {
    it(`${line} refuses, and names the .env that it has not loaded`, async () => {
      const { database, stderr } = await migrate(line, SHOP);
      assert.equal(database, "");
      assert.match(stderr, /DATABASE_URL is not set; pass --env-file \.env /);
    });
  }

  for (const line of [...ON_BUN, ...ELSEWHERE]) {
    it(`${line} prefers --env-file to .env`, async () => {
      const files = { ...SHOP, ".env.live": "DATABASE_URL=file:live.db" };
      assert.equal((await migrate(`${line} --env-file .env.live`, files)).database, "live.db");
    });
  }

  it("keeps a configured database and its tables, and loads other variables", async () => {
    const files = { ".env": "DATABASE_URL=file:shop.db\nOWED_PREFIX=dev_\nMAIL_KEY=secret" };
    const { database, stderr } = await migrate(`DATABASE_URL=file:live.db ${BUN_RUN}`, files);
    assert.equal(database, "live.db");
    assert.match(stderr, /loaded MAIL_KEY from.*\n.*ignored OWED_PREFIX in/);
    assert.doesNotMatch(stderr, /dev_|secret/);
  });

  it("does not choose between the URL in .env and a Postgres database that the environment names", async () => {
    const { database, stderr } = await migrate(`PGDATABASE=live ${BUN_RUN}`, SHOP);
    assert.equal(database, "");
    assert.match(stderr, /Cannot choose a database: PGDATABASE is set, .* pass --env-file \.env;/);
    assert.equal((await migrate(`PGDATABASE=live ${BUN_RUN} --env-file .env`, SHOP)).database, "shop.db");
  });

  it("skips variables that Deno's permissions hide", async () => {
    const line = "deno run -A --deny-env=MAIL_KEY node_modules/@owed/outbox/bin/owed.js --env-file .env";
    assert.equal((await migrate(line, { ".env": `MAIL_KEY=secret\n${SHOP[".env"]}` })).database, "shop.db");
  });

  it("loads nothing if bunfig.toml turns .env off", async () => {
    assert.equal((await migrate(BUN_RUN, { ...SHOP, "bunfig.toml": "env = false" })).database, "");
  });
}

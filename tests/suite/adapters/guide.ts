import assert from "node:assert/strict";
import { cpSync, globSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { describe, it } from "node:test";
import { createClient } from "@libsql/client";
import postgres from "postgres";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { freshDatabase, temporaryFile } from "../../support/databases.ts";
import { runtimePath, type StartedProcess, startExecutable, startProcess } from "../../support/processes.ts";
import { waitFor } from "../../support/wait_for.ts";
import { ormsFolder } from "./fixture.ts";

const SLOW = { timeout: 240_000 };

/** Waits for a process, and shows its output if it fails. */
export async function assertSucceeds(started: StartedProcess): Promise<void> {
  await using child = started;
  child.endInput();
  assert.equal((await child.exited).code, 0, [...child.stdout, ...child.stderr].join("\n"));
}

/** Copies the example to where its imports resolve. */
function copyExample(): string {
  const folder = `${ormsFolder}generated/example`;
  rmSync(folder, { recursive: true, force: true });
  cpSync(new URL("../../../examples/hono-drizzle", import.meta.url), folder, { recursive: true });
  rmSync(`${folder}/package.json`);
  return folder;
}

function drizzleKit(cwd: string, url: string, ...args: string[]): Promise<void> {
  const bin = realpathSync(`${ormsFolder}node_modules/.bin/drizzle-kit`);
  return assertSucceeds(startProcess(bin, { cwd, args, env: { DATABASE_URL: url } }));
}

/** Runs the code and commands of docs/guides/orms.md and examples/hono-drizzle. */
export function ormGuide(): void {
  describe("the ORM guide", () => {
    it("compiles against the ORMs' own types", SLOW, async () => {
      copyExample();
      const files = globSync(["*.ts", "generated/*.ts", "generated/example/*.ts"], { cwd: ormsFolder });
      await assertSucceeds(startExecutable(runtimePath("deno"), { cwd: ormsFolder, args: ["check", "-q", ...files] }));
    });

    // The contract suite covers Bun.
    for (const orm of ["drizzle", "kysely", "prisma", "prisma7", "knex", "typeorm"]) {
      it(`fires and receives with ${orm} under Deno`, SLOW, async () => {
        await using database = await freshDatabase();
        const sql = postgres(database.url, { max: 2 });
        await using _ = { [Symbol.asyncDispose]: () => sql.end() };
        await sql.unsafe("create table orders (id int primary key); create table invoices (id int primary key)");
        await postgresStorage(sql).migrate();
        const env = { DATABASE_URL: database.url };
        await assertSucceeds(startProcess("run_guide.ts", { runtime: "deno", cwd: ormsFolder, args: [orm], env }));
        assert.deepEqual([...await sql`select id from orders join invoices using (id)`], [{ id: 1 }]);
      });
    }

    it("migrates with drizzle-kit, survives its push, and serves the example", SLOW, async () => {
      await using database = await freshDatabase();
      const [cwd, url] = [copyExample(), database.url];
      const sql = postgres(url, { max: 2 });
      await using _ = { [Symbol.asyncDispose]: () => sql.end() };
      const storage = postgresStorage(sql);
      await drizzleKit(cwd, url, "generate", "--custom", "--name", "owed");
      const [migration] = globSync(`${cwd}/drizzle/**/*.sql`);
      writeFileSync(migration!, storage.migrationScript().replace(/^(begin|commit);\n/gm, ""));
      await drizzleKit(cwd, url, "migrate");
      await drizzleKit(cwd, url, "push", "--force");
      assert.deepEqual(await storage.pendingMigrations(), []);

      await using server = startProcess("server.ts", { cwd, env: { DATABASE_URL: url, PORT: "0" } });
      const origin = (await server.line("Listening")).split(" ").at(-1);
      for (const [cents, status] of [[4200, 201], [-1, 400], [800, 201]]) {
        const body = JSON.stringify({ email: "buyer@example.com", cents });
        assert.equal((await fetch(`${origin}/orders`, { method: "POST", body })).status, status);
      }
      const points = async () => (await (await fetch(`${origin}/points/buyer@example.com`)).json()).points;
      await waitFor(async () => await points() === 50, { what: "50 points" });
      server.kill("SIGTERM");
      await assertSucceeds(server);
    });

    it("keeps our SQLite tables from drizzle-kit push", SLOW, async () => {
      await using file = temporaryFile();
      const client = createClient({ url: file.url });
      const storage = libsqlStorage(client);
      await using _ = { [Symbol.asyncDispose]: () => storage.close().then(() => client.close()) };
      await storage.migrate();
      const objects = async () =>
        (await client.execute("select name from sqlite_schema order by name")).rows.map(({ name }) => name);
      const before = await objects();
      const cwd = copyExample();
      const config = {
        dialect: "turso",
        schema: "./schema.ts",
        tablesFilter: ["!owed_*"],
        dbCredentials: { url: file.url },
      };
      writeFileSync(`${cwd}/drizzle.config.ts`, `export default ${JSON.stringify(config)};`);
      writeFileSync(
        `${cwd}/schema.ts`,
        `import { integer, sqliteTable } from "drizzle-orm/sqlite-core";
        export const orders = sqliteTable("orders", { id: integer() });`,
      );
      await drizzleKit(cwd, file.url, "push", "--force");
      assert.deepEqual(await objects(), ["orders", ...before]);
    });
  });
}

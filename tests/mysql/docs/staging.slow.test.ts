import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { it } from "node:test";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { runSteps, Shop } from "../../suite/staging_copy.ts";
import { installCondaPackage } from "../../support/conda.ts";
import { freshMysqlDatabase } from "../../support/mysql.ts";
import { startMysql } from "../../support/mysql_server.ts";

it("a staging copy on MySQL resends production's work, unless it has its own prefix", async () => {
  await using server = await startMysql();
  await using original = await freshMysqlDatabase(server.url);
  await using copy = await freshMysqlDatabase(server.url);
  const binaries = join(installCondaPackage("mysql-client", server.version), "bin");
  await using production = new Shop(mysqlStorage(original.pool));
  await using work = await production.leaveUnfinished();
  const login = ["--no-defaults", "--host=127.0.0.1", `--port=${server.port}`, "--user=root"];
  const flags = ["--single-transaction", "--hex-blob", "--set-gtid-purged=OFF"];
  const dump = execFileSync(join(binaries, "mysqldump"), [...login, ...flags, original.name]);
  execFileSync(join(binaries, "mysql"), [...login, copy.name], { input: dump });

  const prefix = await runSteps("OWED_PREFIX", { DATABASE_URL: copy.url });
  await using staging = new Shop(mysqlStorage(copy.pool, { prefix }));
  await staging.assertSendsOnlyNewWork(work.eventId);

  await using careless = new Shop(mysqlStorage(copy.pool));
  await careless.assertSendsOldWork(work.eventId);
});

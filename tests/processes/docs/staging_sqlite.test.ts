import { it } from "node:test";
import { createClient } from "@libsql/client";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { runSteps, Shop } from "../../suite/staging_copy.ts";
import { temporaryFile } from "../../support/databases.ts";

it("a staging copy on SQLite resends production's work, unless it has its own prefix", async () => {
  await using original = temporaryFile();
  await using copy = temporaryFile();
  using cleanup = new DisposableStack();
  const connect = (url: string) => cleanup.adopt(createClient({ url }), (client) => client.close());
  await using production = new Shop(libsqlStorage(connect(original.url)));
  const admin = connect(original.url);
  await using work = await production.leaveUnfinished();
  await admin.execute("vacuum into ?", [copy.path]);

  const prefix = await runSteps("OWED_PREFIX", { DATABASE_URL: copy.url });
  await using staging = new Shop(libsqlStorage(connect(copy.url), { prefix }));
  await staging.assertSendsOnlyNewWork(work.eventId);

  await using careless = new Shop(libsqlStorage(connect(copy.url)));
  await careless.assertSendsOldWork(work.eventId);
});

import { object } from "@optique/core/constructs";
import { message } from "@optique/core/message";
import type { InferValue } from "@optique/core/parser";
import { option } from "@optique/core/primitives";
import { onStop } from "../../relay/signals.ts";
import { isDatabaseDown } from "../../storage/connection/startup.ts";
import { DatabaseWait } from "../database_wait.ts";
import { type Command, defineCommand, exampleFooter } from "../command.ts";
import { UsageError } from "../exit_codes.ts";
import { type Report, reportOnEach } from "../each_outbox.ts";
import { type App, type AppRequest, openApp } from "../open_app.ts";
import { rejectOtherTables } from "../other_tables.ts";
import { printVerbatim } from "../output.ts";
import { appArgument, integerOption } from "../options.ts";
import { backendOf } from "../../storage/contract/backend.ts";

const parser = object({
  app: appArgument(),
  waitForDatabase: option("--wait-for-database", {
    description: message`Wait while the database is unreachable, instead of exiting. A rejected login still fails.`,
  }),
  print: option("--print", {
    description: message`Print the SQL of all migrations for a database administrator; connect to nothing.`,
  }),
  after: integerOption(
    "--after",
    { min: 0 },
    message`With --print: only the migrations after this one, for a database that has it.`,
  ),
  roles: option("--roles", {
    description: message`With --print: print the SQL of two database roles instead, one for processes that only \
fire and one for relays. Neither may change the schema.`,
  }),
});

/** `owed migrate [APP]`. */
export const migrate: Command = defineCommand("migrate", parser, {
  brief: message`Apply pending migrations.`,
  description: message`Applies pending migrations under a lock, so concurrent runs are safe. \
Run it before the relay and the application of a new release start; neither migrates a database that you configured.`,
  footer: exampleFooter(
    ["owed migrate ./shop/outbox.ts", "before a release"],
    ["owed migrate ./shop/outbox.ts --print > owed.sql", "SQL for a database administrator"],
    ["owed migrate ./shop/outbox.ts --print --after 1 > upgrade.sql", "for a database that has migration 1"],
    ["owed migrate ./shop/outbox.ts --print --roles", "SQL for least-privilege roles"],
  ),
}, execute);

async function execute(
  { app, print, after = 0, roles, waitForDatabase }: InferValue<typeof parser>,
): Promise<number | void> {
  if (roles && !print) {
    throw new UsageError("Cannot use --roles alone: it prints SQL and changes nothing, so --print is required");
  }
  if (after > 0 && (!print || roles)) {
    throw new UsageError(
      "Cannot use --after without --print, or with --roles: it says where the printed migrations begin",
    );
  }
  if (waitForDatabase && print) {
    throw new UsageError("--print connects to nothing, so it takes no --wait-for-database; leave it out");
  }
  const request: AppRequest = { app, fallback: "tables", isMigration: true };
  if (waitForDatabase) return await waitAndApply(request);
  if (!print) return await reportOnEach(request, null, apply);
  const { outbox } = await openApp({ ...request, isOffline: true });
  const storage = backendOf(outbox.storage);
  try {
    if (roles) {
      const script = storage.rolesScript();
      if (script === null) {
        throw new UsageError(
          "Cannot print roles: libSQL has none, so any client that opens the database has full access",
        );
      }
      return await printVerbatim(script);
    }
    const last = storage.migrations.length;
    if (after >= last) {
      throw new UsageError(`Cannot print migrations after ${after}: the last one of this release is ${last}`);
    }
    return await printVerbatim(storage.migrationScript(after));
  } finally {
    await outbox.close();
  }
}

async function waitAndApply(request: AppRequest): Promise<number> {
  const stopping = new AbortController();
  // A stop is a failure here: after exit code 0, a deployment would go on without its migrations.
  using _signals = onStop(() => stopping.abort(new Error("Stopped before the migration had finished; run it again")));
  const wait = new DatabaseWait("migrate", stopping.signal);
  const waiting: AppRequest = { ...request, beforeOpening: () => wait.untilServerAnswers() };
  // A migration that times out is not repeated: each attempt would hold up the application again.
  return await reportOnEach(waiting, null, (one) => wait.retry(() => apply(one), isDatabaseDown));
}

async function apply(app: App): Promise<Report> {
  const storage = backendOf(app.outbox.storage);
  if (app.kind === "tables" && !app.isNew) await rejectOtherTables(app.outbox);
  const applied = await storage.migrate();
  const done = applied.map(({ version, name }) => `Applied migration ${version} ${name} to ${storage.address}.`);
  return { text: () => done.length > 0 ? done : UP_TO_DATE };
}

const UP_TO_DATE = "Nothing to apply: the database has every migration.";

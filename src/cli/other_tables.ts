/** Keeps a command without a module from taking the default schema or prefix when the database's outbox has another. */
import type { Outbox } from "../core.ts";
import { backendOf } from "../storage/contract/backend.ts";
import type { Runner } from "../storage/sql/runner.ts";
import { shellWord } from "../util/command_line.ts";
import { UsageError } from "./exit_codes.ts";
import { namespaceOf } from "./unused_settings.ts";

const namespaceQueries = (runner: Runner) => ({ list: (): Promise<string[]> => runner.reads.namespaces() });

/** @throws {UsageError} if nothing names a schema or prefix, and the database has tables only under another one */
export async function rejectOtherTables(outbox: Outbox): Promise<void> {
  if (namespaceOf(outbox.storage) !== undefined) return;
  const storage = backendOf(outbox.storage);
  const [variable, standard] = storage.name === "Postgres" ? ["OWED_SCHEMA", "owed"] : ["OWED_PREFIX", "owed_"];
  const found = await storage.queries(namespaceQueries).list();
  if (found.length === 0 || found.includes(standard)) return;
  const settings = found.toSorted().map((name) => `${variable}=${shellWord(name)}`).join(" or ");
  throw new UsageError(
    `Cannot choose tables: owed's tables in ${storage.address} are not under the default name; set ${settings}, or name the ` +
      `module that exports your outbox. To give another application tables of its own, migrate with ` +
      `${variable}=${standard}`,
  );
}

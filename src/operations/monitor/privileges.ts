import { needsOf, type OutboxSetup } from "../../core.ts";
import { logger } from "../../util/log.ts";
import type { MissingPrivilege } from "../../storage/contract/access.ts";
import { stateOf } from "../../util/resettable_state.ts";

const log = logger(["relay"]);

const createLogged = (): { missing: string } => ({ missing: "" });

/** Returns the privileges that the relay needs but lacks, and logs whenever they change. */
export async function missingPrivileges(core: OutboxSetup): Promise<MissingPrivilege[]> {
  const needs = needsOf(core);
  const missing = [...await core.storage.missingPrivileges(needs)];
  for (const { level, what, repair } of await core.storage.rowSecurity(needs)) {
    if (level === "fatal") missing.push({ what: `use every row (${what})`, remedy: `Run: ${repair};`, hides: true });
  }
  const now = missing.map(({ what }) => what).join("; ");
  const logged = stateOf(core, createLogged);
  const before = logged.missing;
  logged.missing = now;
  if (now === before) return missing;
  if (now === "") log.info("the privileges that a relay needs have been restored");
  for (const { what, remedy } of missing) {
    log.error("this process may not {what}, which a relay needs. {remedy}", { what, remedy });
  }
  return missing;
}

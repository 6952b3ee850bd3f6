import type { Core } from "../../core.ts";
import type { DeclarationRecord } from "../../storage/applications.ts";
import type { Inspection } from "../../storage/operations.ts";
import { isPartOf, profilesIn, type StoredProfile } from "../shared/declarations.ts";
import type { Finding } from "./finding.ts";

/** How recently an application must have delivered. Long enough for a daily job, after which a former name is forgotten. */
const RECENT_MICROS = 25n * 3_600_000_000n;

/**
 * Finds the receivers that are listed here, and that several applications deliver. Claims go by the receiver's key alone,
 * so each of them runs the others' deliveries. A process that only fires does not count.
 */
export function sharedReceiverFindings(
  declarations: readonly DeclarationRecord[],
  { registry }: Pick<Core, "registry">,
  { announced, now }: Inspection,
): Finding[] {
  const delivering = profilesIn(declarations, announced)
    .filter(({ role, lastSeen }) => role === "delivers" && now - lastSeen < RECENT_MICROS);
  return registry.durableKeys.flatMap((key): Finding[] => {
    const profiles = delivering.filter(({ receivers }) => receivers.some((receiver) => receiver.key === key));
    const apps = new Set(profiles.map(({ app }) => `"${app}"`));
    if (apps.size < 2 && !haveUnrelatedEvents(profiles)) return [];
    const who = apps.size < 2 ? `several applications named ${[...apps][0]}` : `the apps ${[...apps].join(" and ")}`;
    const mayBeOneApplication = profiles.some((whole) => profiles.every((part) => isPartOf(part, whole)));
    return [{
      id: "R003",
      level: mayBeOneApplication ? "info" : "warning",
      what: `receiver "${key}" is delivered by ${who}, so each runs or kills the other's deliveries`,
      hint: mayBeOneApplication
        ? "No action needed if they run the same code. Otherwise give each application its own schema or prefix"
        : "Give each application its own schema or prefix, or rename the receiver in one of them",
    }];
  });
}

/** Whether two of the profiles have no event in common, which tells applications of one name from releases of one. */
function haveUnrelatedEvents(profiles: readonly StoredProfile[]): boolean {
  return profiles.some((first) =>
    profiles.some((second) => !first.events.some((name) => second.events.includes(name)))
  );
}

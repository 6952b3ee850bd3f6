import type { DeclarationRecord } from "../../storage/contract/applications.ts";
import { INTAKE_KEY } from "../../storage/contract/intake.ts";
import type { Inspection } from "./queries.ts";
import { arePartsOfOne, isRecent, overlaps, profileOf, profilesIn } from "../../announcing/declarations.ts";
import type { AppSetup } from "../../core.ts";
import type { Finding } from "./finding.ts";

/**
 * Finds the receivers that are listed here, and that several applications deliver. Claims go by the receiver's key
 * alone, so each of them runs the others' deliveries. Another process that only fires does not count.
 */
export function sharedReceiverFindings(
  declarations: readonly DeclarationRecord[],
  declarant: AppSetup,
  { announced, now }: Inspection,
): Finding[] {
  const own = { ...profileOf(declarant), app: declarant.identity.app };
  const delivering = profilesIn(declarations, announced)
    .filter((stored) => stored.role === "delivers" && isRecent(stored, now));
  // A check before an application's first deployment must find the clash too.
  const applications = delivering.some((stored) => overlaps(stored, own)) ? delivering : [...delivering, own];
  return declarant.registry.durableKeys.flatMap((key): Finding[] => {
    const profiles = applications.filter(({ receivers }) => receivers.some((receiver) => receiver.key === key));
    const apps = [...new Set(profiles.map(({ app }) => `"${app}"`))];
    const hasOneName = apps.length === 1;
    const isSameCode = arePartsOfOne(profiles);
    if (profiles.length < 2 || hasOneName && isSameCode) return [];
    const who = hasOneName ? `several applications or releases named ${apps[0]}` : `the apps ${apps.join(" and ")}`;
    const mayBeOneApplication = hasOneName || isSameCode;
    const orRename = key === INTAKE_KEY ? "" : ", or rename the receiver in one of them";
    return [{
      id: "R003",
      level: mayBeOneApplication ? "info" : "warning",
      what: `receiver "${key}" is delivered by ${who}, so each runs or kills the other's deliveries`,
      hint: mayBeOneApplication
        ? "No action needed if they are one application. Otherwise give each its own schema or prefix"
        : `Give each application its own schema or prefix${orRename}`,
    }];
  });
}

import { BASELINE } from "../releases.ts";
import type { Break } from "./breaks.ts";

/** Each documented thing that was checked, with what is wrong with it, or null if it still works. */
export type Results = ReadonlyMap<string, string | null>;

const LIST = "tests/suite/compatibility/documented/breaks.ts";

/** Describes each failure that is not a deliberate break. */
export function unlistedFailures(results: Results, breaks: readonly Break[]): string[] {
  const listed = breaks.flatMap(({ subjects }) => subjects);
  return failures(results).filter((subject) => !listed.includes(subject)).map((subject) =>
    `${JSON.stringify(subject)} is in the docs of ${BASELINE.release}, but ${results.get(subject)}\n` +
    `Restore it. If users gain from the break, add the upgrade step to CHANGELOG.md, and list both in ${LIST}.`
  );
}

/** Describes each break that lacks its changelog entry, or that breaks nothing. */
export function faultyBreaks(results: Results, breaks: readonly Break[], changelog: string): string[] {
  const failing = failures(results);
  const sinceBaseline = unwrap(changelog.split(`\n## ${BASELINE.release}\n`)[0]!);
  return breaks.flatMap(({ changelog: entry, subjects }) => {
    const faults = subjects.filter((subject) => !failing.includes(subject))
      .map((subject) => `${JSON.stringify(subject)} is not among the failures. Remove it from ${LIST}.`);
    if (subjects.length === 0) faults.push(`The break "${entry}" names nothing. Remove it from ${LIST}.`);
    if (unwrap(entry) === "" || !sinceBaseline.includes(unwrap(entry))) {
      faults.push(`CHANGELOG.md lacks "${entry}" above ${BASELINE.release}. Add the entry, with its upgrade step.`);
    }
    return faults;
  });
}

/** Leaves out the parts of something that failed, such as the flags of a removed command. */
function failures(results: Results): string[] {
  const all = [...results.keys()].filter((subject) => results.get(subject) !== null);
  return all.filter((part) => !all.some((whole) => part.startsWith(`${whole} `) || part.startsWith(`${whole}.`)));
}

function unwrap(text: string): string {
  return text.replace(/\s+/g, " ").trim();
}

/** The results for names that must each be among those that exist today. */
export function presence(documented: Iterable<string>, existing: Iterable<string>): Results {
  const today = new Set(existing);
  return new Map([...documented].map((name) => [name, today.has(name) ? null : "it no longer exists."]));
}

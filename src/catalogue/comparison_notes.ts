// What a comparison of two catalogues must say although it is no breaking change: what it could not check, and which
// changes are safe only if their readers are deployed first.

import type { Catalogue, CataloguedEvent, CataloguedVersion } from "./catalogue.ts";
import { publishedOf } from "./compare_publishing.ts";
import { compareSchemas } from "./compare_schemas.ts";
import { isBreaking } from "./schema_change.ts";

/** A version of an event: the one that is fired, or one that `alsoAs` publishes. */
type Version = Pick<CataloguedVersion, "version" | "schema" | "validator">;

/** Lists the notes on a comparison, each as one line for the user. */
export function comparisonNotes(before: Catalogue, after: Catalogue): string[] {
  const earlier = new Map(before.events.map((event) => [event.name, event]));
  const ofEvents = after.events.flatMap((now) => {
    const old = earlier.get(now.name);
    if (old === undefined) return [];
    const oldVersions = versionsOf(before, old);
    const ofSchemas = versionsOf(after, now).flatMap((version) =>
      schemaNotes(now.name, oldVersions.find((other) => other.version === version.version), version)
    );
    const keepsOldVersion = versionsOf(after, now).some(({ version }) => version === old.version);
    return [...versionNotes(old, now, keepsOldVersion), ...ofSchemas];
  });
  return [...new Set([...skippedEventNotes(after), ...ofEvents])];
}

function versionsOf(catalogue: Catalogue, event: CataloguedEvent): Version[] {
  const others = publishedOf(catalogue, event).publishers.flatMap(({ alsoAs }) => alsoAs);
  return [event, ...others.filter((other) => other.event === event.name)];
}

function skippedEventNotes(catalogue: Catalogue): string[] {
  const skipped = catalogue.events.flatMap((event) =>
    versionsOf(catalogue, event).filter(({ schema }) => schema === null).map((version) => ({
      name: version === event ? event.name : `${event.name} (version ${version.version})`,
      reason: reasonForSkipping(version),
    }))
  );
  return [...Map.groupBy(skipped, ({ reason }) => reason)].map(([reason, events]) =>
    `did not check the fields of ${[...new Set(events.map(({ name }) => name))].join(", ")}: ${reason}, ` +
    "and save a new catalogue"
  );
}

function reasonForSkipping({ validator }: Version): string {
  if (validator === null) return "no schema is declared. Add one from Zod or ArkType";
  if (validator === "valibot") {
    return "Valibot gave no JSON Schema. Wrap the schema in toStandardJsonSchema() of @valibot/to-json-schema, remove " +
      "what that cannot convert, such as check() or trim()";
  }
  return `${validator} gave no JSON Schema. Use a schema that implements Standard JSON Schema, as Zod 4.2 and later do`;
}

/** @param keepsOldVersion whether `alsoAs` still publishes the old version, so that consumers need not change first */
function versionNotes(old: CataloguedEvent, now: CataloguedEvent, keepsOldVersion: boolean): string[] {
  const { name, version, upgradesOlderRows } = now;
  if (version <= old.version) {
    const hasLostUpgrade = old.upgradesOlderRows && !upgradesOlderRows;
    return hasLostUpgrade ? [`${name} has lost its upgrade: keep it while events of older versions are stored`] : [];
  }
  const steps = keepsOldVersion
    ? ["deploy every relay before anything fires it", "test that the from of alsoAs converts every new value"]
    : ["deploy its readers first"];
  if (upgradesOlderRows) {
    steps.push(`test that its upgrade converts version ${old.version}, which this check does not run`);
  } else if (!isFullyCompared(old, now)) {
    steps.push(`add an upgrade unless the events stored as version ${old.version} still fit`);
  }
  return [`${name} has the new version ${version}: ${steps.join(", and ")}`];
}

function isFullyCompared({ schema: before }: Version, { schema: after }: Version): boolean {
  return before !== null && after !== null && !compareSchemas(before, after).some(({ kind }) => kind === "uncertain");
}

function schemaNotes(name: string, old: Version | undefined, now: Version): string[] {
  if (!old?.schema || !now.schema) return [];
  const changes = compareSchemas(old.schema, now.schema);
  const reportedPaths = new Set(changes.filter(isBreaking).map(({ path }) => path));
  // Beside a breaking change, a lifted limit is usually only the other half of that change.
  const noted = changes.filter(({ kind, path }) =>
    kind === "uncertain" || (kind === "relaxed" && !reportedPaths.has(path))
  );
  return noted.map(({ kind, path, what }) => {
    const change = `${name}${path === "" ? "" : ` ${path}`}: ${what}`;
    return kind === "relaxed"
      ? `${change}. The earlier schema rejects such values, so deploy its readers first`
      : `could not check ${change}. If stored events no longer fit, give the event an upgrade and a new version; ` +
        "if it accepts more, deploy its readers first";
  });
}

// What a comparison of two catalogues must say although it is no breaking change: what it could not check, and which
// changes are safe only if their readers are deployed first.

import type { Catalogue, CataloguedEvent, CataloguedVersion } from "./catalogue.ts";
import { publishedOf } from "./compare_publishing.ts";
import { compareSchemas } from "./compare_schemas.ts";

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
    return [...now.version > old.version ? [newVersionNote(old, now)] : [], ...ofSchemas];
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
    return "Valibot gave no JSON Schema. Wrap the schema in toStandardJsonSchema() of @valibot/to-json-schema, which " +
      "cannot convert custom checks";
  }
  return `${validator} gave no JSON Schema. Use a schema that implements Standard JSON Schema, as those of Zod 4 do`;
}

function newVersionNote(old: CataloguedEvent, now: CataloguedEvent): string {
  const readersFirst = `${now.name} has the new version ${now.version}: deploy its readers first`;
  if (now.upgradesOlderRows) {
    return `${readersFirst}, and test that its upgrade converts version ${old.version}, which this check does not run`;
  }
  if (old.schema !== null && now.schema !== null) return readersFirst;
  return `${readersFirst}, and add an upgrade unless the events stored as version ${old.version} still fit`;
}

function schemaNotes(name: string, old: Version | undefined, now: Version): string[] {
  if (!old?.schema || !now.schema) return [];
  return compareSchemas(old.schema, now.schema).flatMap(({ kind, path, what }) => {
    const change = `${name}${path === "" ? "" : ` ${path}`}: ${what}`;
    if (kind === "relaxed") return `${change}. The earlier schema rejects such values, so deploy its readers first`;
    if (kind !== "uncertain") return [];
    return `${change}. Unless you only updated the validator, give the event an upgrade and a new version`;
  });
}

// Compares the events with catalogue.json, which describes them as they were last saved.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import process from "node:process";
import { test } from "node:test";
import { type Catalogue, catalogue, compareCatalogues } from "@owed/outbox";

// The outbox needs a URL when it is imported, but these tests never connect.
process.env.DATABASE_URL ??= "postgres://127.0.0.1/unused";
const { outbox } = await import("./outbox.ts");

const current = catalogue(outbox);
const saved: Catalogue = JSON.parse(readFileSync(`${import.meta.dirname}/catalogue.json`, "utf8"));

test("no change to an event breaks its stored events or its readers", () => {
  const problems = compareCatalogues(saved, current)
    .map(({ event, path, what, instead }) => `${event} ${path}: ${what}; ${instead}`);
  assert.equal(problems.length, 0, problems.join("\n"));
});

// The comparison above cannot see an event without a schema, nor the loss of a field that was never saved.
test("every event has a schema, and the catalogue is up to date", () => {
  for (const { name, version, schema } of current.events) {
    assert.ok(schema, `Give ${name} a Zod schema`);
    const savedEvent = saved.events.find((event) => event.name === name);
    assert.deepEqual(
      [savedEvent?.version, savedEvent?.schema],
      [version, schema],
      `Save a new catalogue for ${name} once the other test passes; see "Change an event" in the README`,
    );
  }
});

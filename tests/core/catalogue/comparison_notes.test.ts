import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { toStandardJsonSchema } from "@valibot/to-json-schema";
import * as v from "valibot";
import { z } from "zod";
import { type AnyEventDefinition, type Catalogue, compareCatalogues, event, publish } from "../../../mod.ts";
import { catalogueOf } from "../../../src/catalogue/catalogue.ts";
import { comparisonNotes } from "../../../src/catalogue/comparison_notes.ts";
import { buildRegistry } from "../../../src/declaration/registry.ts";
import { inProcessBroker } from "../../../src/testing/in_process_broker.ts";

const listed = (...events: AnyEventDefinition[]) => catalogueOf(buildRegistry([], events));
const withField = (at: z.ZodType, more: object = {}) =>
  listed(event("orders.placed", { schema: z.object({ at }), ...more }));

function notesOfPassing(before: Catalogue, after: Catalogue): string[] {
  assert.deepEqual(compareCatalogues(before, after), []);
  return comparisonNotes(before, after);
}

describe("the notes on a comparison that passes", () => {
  it("are empty if everything was checked and is safe", () => {
    assert.deepEqual(notesOfPassing(withField(z.email()), withField(z.email().describe("The buyer"))), []);
  });

  it("name each event without a JSON Schema, with the remedy for its validator", () => {
    const custom = {
      "~standard": { version: 1, vendor: "custom", validate: (value: unknown) => ({ value }) },
    } as const;
    const events = listed(
      event("orders.placed"),
      event("orders.paid"),
      event("orders.shipped", { schema: v.object({ id: v.string() }) }),
      event("orders.viewed", { schema: custom }),
      event("orders.checked", { schema: z.object({ id: z.string() }) }),
    );
    assert.deepEqual(notesOfPassing(events, events), [
      "did not check the fields of orders.paid, orders.placed: no schema is declared. Add one from Zod or ArkType, and " +
      "save a new catalogue",
      "did not check the fields of orders.shipped: Valibot gave no JSON Schema. Wrap the schema in " +
      "toStandardJsonSchema() of @valibot/to-json-schema, remove what that cannot convert, such as check() or trim(), and save a new catalogue",
      "did not check the fields of orders.viewed: custom gave no JSON Schema. Use a schema that implements Standard " +
      "JSON Schema, as Zod 4.2 and later do, and save a new catalogue",
    ]);
  });

  it("name a version of alsoAs that has no schema", () => {
    const V2 = event("orders.placed", { version: 2, topic: "orders.placed.v2", schema: z.object({}) });
    const publisher = publish(inProcessBroker(), V2, { alsoAs: [{ event: event("orders.placed"), from: () => ({}) }] });
    const events = catalogueOf(buildRegistry([publisher], []));
    assert.match(
      notesOfPassing(events, events).join("\n"),
      /^did not check the fields of orders\.placed \(version 1\):/,
    );
  });

  it("are empty for a Valibot schema that is wrapped as advised, whose changes are then reported", () => {
    const wrapped = (entries: v.ObjectEntries) =>
      listed(event("orders.placed", { schema: toStandardJsonSchema(v.object(entries)) }));
    const before = wrapped({ orderId: v.number() });
    assert.deepEqual(notesOfPassing(before, before), []);
    assert.equal(compareCatalogues(before, wrapped({ id: v.number() }))[0]?.rule, "rename a field");
  });

  it("ask for readers first where the earlier schema rejects new payloads", () => {
    const cases: [z.ZodType, z.ZodType, string][] = [
      [z.string().max(5), z.string().max(6), "at: maxLength went from 5 to 6"],
      [z.enum(["a", "b"]), z.string(), 'at: it is no longer limited to "a", "b"'],
      [
        z.strictObject({}),
        z.strictObject({ n: z.int().optional() }),
        "at.n: it is new, and the earlier schema was strict",
      ],
    ];
    for (const [before, after, change] of cases) {
      assert.deepEqual(notesOfPassing(withField(before), withField(after)), [
        `orders.placed ${change}. The earlier schema rejects such values, so deploy its readers first`,
      ]);
    }
  });

  it("name a difference that may or may not affect stored events", () => {
    const keys = z.enum(["a"]);
    const cases: [z.ZodType, z.ZodType, RegExp][] = [
      [z.uuid(), z.uuidv4(), /at: the pattern of the format "uuid" differs/],
      [z.looseObject({}), z.looseObject({ n: z.int().optional() }), /at\.n: .* allowed any value under that name/],
      [z.partialRecord(keys, z.int()), z.record(keys, z.int()), /at\.a: the key is required now/],
    ];
    for (const [before, after, change] of cases) {
      const notes = notesOfPassing(withField(before), withField(after)).join("\n");
      assert.match(notes, /^could not check orders\.placed .* give the event an upgrade and a new version; .*first$/);
      assert.match(notes, change);
      assert.match(notesOfPassing(withField(before), withField(after, { version: 2 }))[0]!, /add an upgrade unless/);
    }
  });

  it("name an upgrade that was removed", () => {
    const before = withField(z.int(), { version: 2, upgrade: () => ({ at: 1 }) });
    assert.deepEqual(notesOfPassing(before, withField(z.int(), { version: 2 })), [
      "orders.placed has lost its upgrade: keep it while events of older versions are stored",
    ]);
  });

  it("ask for relays first if alsoAs keeps the old version for its consumers", () => {
    const V1 = event("orders.placed", { schema: z.enum(["a"]) });
    const V2 = event("orders.placed", { version: 2, topic: "orders.placed.v2", schema: z.enum(["a", "b"]) });
    const broker = inProcessBroker();
    const [before, after] = [publish(broker, V1), publish(broker, V2, { alsoAs: [{ event: V1, from: () => "a" }] })]
      .map((publisher) => catalogueOf(buildRegistry([publisher], [])));
    assert.deepEqual(notesOfPassing(before!, after!), [
      "orders.placed has the new version 2: deploy every relay before anything fires it, and test that the from of " +
      "alsoAs converts every new value",
    ]);
  });

  it("say what a new version still needs", () => {
    const readersFirst = "orders.placed has the new version 2: deploy its readers first";
    const before = withField(z.enum(["a"]));
    assert.deepEqual(notesOfPassing(before, withField(z.enum(["a", "b"]), { version: 2 })), [readersFirst]);
    assert.deepEqual(notesOfPassing(before, withField(z.int(), { version: 2, upgrade: () => ({ at: 1 }) })), [
      `${readersFirst}, and test that its upgrade converts version 1, which this check does not run`,
    ]);
    assert.deepEqual(notesOfPassing(listed(event("orders.placed")), withField(z.int(), { version: 2 })), [
      `${readersFirst}, and add an upgrade unless the events stored as version 1 still fit`,
    ]);
  });
});

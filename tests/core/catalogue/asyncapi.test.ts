import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Ajv } from "ajv";
import { z } from "zod";
import {
  anyEvent,
  type AnyEventDefinition,
  catalogue,
  type CatalogueFormat,
  createOutbox,
  event,
  type Receiver,
  receiver,
  renderCatalogue,
  type Storage,
} from "../../../mod.ts";
import { outbox as shop } from "../../../examples/shop/outbox.ts";
import { catalogueOf } from "../../../src/catalogue/catalogue.ts";
import { buildRegistry } from "../../../src/declaration/registry.ts";
import specs from "@asyncapi/specs";
import { isBackend } from "../../../src/storage/contract/backend.ts";

interface Document {
  readonly channels: Record<string, { address: string; messages: Record<string, { name: string }> }>;
  readonly operations: Record<string, { action: string; title?: string }>;
  readonly components: { readonly schemas: Record<string, Record<string, unknown>> };
}

function documentOf(receivers: readonly Receiver[], events: readonly AnyEventDefinition[] = []): Document {
  return JSON.parse(renderCatalogue(catalogueOf(buildRegistry(receivers, events)), "asyncapi"));
}

// The schema's formats only validate addresses, which these tests do not need.
const validate = new Ajv({ strict: false, validateFormats: false, logger: false })
  .compile(specs.schemasWithoutId["3.0.0"] as object);

/** Valid by the published schema, and every reference leads somewhere. */
function assertValid(document: unknown): void {
  assert.ok(validate(document), JSON.stringify(validate.errors?.slice(0, 3)));
  const references = [...JSON.stringify(document).matchAll(/"\$ref":"#\/([^"]*)"/g)].map(([, path]) => path!);
  for (const path of references) {
    const found = path.split("/").reduce(
      (at: unknown, step) => (at as Record<string, unknown> | undefined)?.[step.replaceAll("~1", "/")],
      document,
    );
    assert.ok(found !== undefined, `#/${path} leads nowhere`);
  }
}

const nothing = () => {};

describe("the catalogue as AsyncAPI 3.0", () => {
  it("is a valid document, whatever is declared", () => {
    const node: z.ZodType = z.object({
      name: z.string(),
      get children() {
        return z.array(node);
      },
    });
    const odd = event("orders placed / €", { schema: z.object({ tree: node, ref: z.object({ $ref: z.string() }) }) });
    const documents = [
      documentOf([]),
      documentOf([], [event("a")]),
      documentOf([receiver(odd, "key with spaces", nothing), receiver(anyEvent, "audit", nothing)], [event("a")]),
    ];
    for (const document of documents) assertValid(document);
  });

  it("is valid for the example shop", () => {
    const storage = { [isBackend]: true } as unknown as Storage;
    assertValid(JSON.parse(renderCatalogue(catalogue(shop(storage)), "asyncapi")));
  });

  it("the validation schema rejects invalid documents", () => {
    const document = documentOf([], [event("a")]);
    assert.ok(!validate({ ...document, operations: { a: { action: "sends" } } }));
  });

  it("has a channel per topic and per event without a topic", () => {
    const topic = "shop.orders";
    const { channels } = documentOf([], [event("placed", { topic }), event("paid", { topic }), event("counted")]);
    assert.deepEqual(
      Object.values(channels).map(({ address, messages }) => [address, Object.keys(messages)]),
      [["counted", ["counted"]], [topic, ["paid", "placed"]]],
    );
  });

  it("has a send operation per event and a receive operation per durable receiver", () => {
    const Placed = event("placed");
    const { operations } = documentOf([
      receiver(Placed, "stock", nothing),
      receiver(Placed, "veto", nothing, { mode: "inline" }),
      receiver(anyEvent, "audit", nothing),
    ]);
    assert.deepEqual(
      Object.entries(operations).map(([key, { action, title }]) => [key, action, title]),
      [
        ["send_placed", "send", undefined],
        ["receive_placed_stock", "receive", "stock"],
        ["receive_placed_audit", "receive", "audit"],
      ],
    );
  });

  it("disambiguates names that map to the same key", () => {
    const { channels, components } = documentOf([], [event("a b"), event("a/b")]);
    assert.equal(Object.keys(channels).length, 2);
    assert.equal(Object.keys(components.schemas).length, 2);
    const topic = "t";
    const shared = documentOf([], [event("a b", { topic }), event("a/b", { topic })]);
    const [channel] = Object.values(shared.channels);
    assert.deepEqual(Object.values(channel!.messages).map(({ name }) => name), ["a b", "a/b"]);
    assertValid(shared);
  });

  it("uses the given title and version", () => {
    const text = renderCatalogue(catalogueOf(buildRegistry([], [])), "asyncapi", { title: "Shop", version: "7" });
    assert.deepEqual(JSON.parse(text).info, { title: "Shop", version: "7" });
  });
});

describe("rendering the catalogue", () => {
  const empty = catalogueOf(buildRegistry([], [event("a")]));

  it("each format ends with exactly one line break", () => {
    for (const format of ["markdown", "json", "asyncapi"] as const) {
      assert.match(renderCatalogue(empty, format), /[^\n]\n$/);
    }
  });

  it("JSON is the catalogue itself", () => {
    assert.deepEqual(JSON.parse(renderCatalogue(empty, "json")), empty);
  });

  it("rejects an unknown format or option and lists the valid ones", () => {
    assert.throws(
      () => renderCatalogue(empty, "yaml" as CatalogueFormat),
      /"markdown", "json" or "asyncapi", got "yaml"/,
    );
    assert.throws(() => renderCatalogue(empty, "json", { name: "a" } as object), /unknown option "name"/);
  });

  it("does not query the storage", () => {
    const storage = new Proxy({} as Storage, {
      get: (_, verb) => verb === isBackend || assert.fail(`It asked for ${String(verb)}`),
    });
    // Building an outbox may look at it; the catalogue may not.
    const { receivers } = { receivers: [receiver(event("a"), "b", nothing)] };
    const listed = catalogue(createOutbox({ storage, receivers }));
    assert.equal(listed.events[0]!.receivers[0]!.key, "b");
  });

  it("anything but an outbox is refused", () => {
    assert.throws(() => catalogue({} as never), /Cannot list the catalogue: the first argument must be an outbox/);
  });
});

// An unhandled rejection fails these tests under every runtime.
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { z } from "zod";
import * as mini from "zod/mini";
import { z as z3 } from "zod/v3";
import type { StandardSchema } from "../../../src/declaration/schema.ts";
import { validate } from "../../../src/declaration/validate.ts";
import { turn } from "../../support/wait_for.ts";

const DOWN = { message: "lookup failed" };
const rejecting = (): Promise<never> => Promise.reject(new Error(DOWN.message));
const throwing = (): never => {
  throw new Error(DOWN.message);
};

function itRejects(fields: Record<string, StandardSchema>, objectOf: (field: never) => StandardSchema): void {
  for (const [name, field] of Object.entries(fields)) {
    it(`reports the error of ${name} only to the caller`, async () => {
      const schema = objectOf(field as never);
      // Zod 3 behaves differently once it knows that a schema is asynchronous.
      for (let run = 0; run < 2; run++) {
        await assert.rejects(async () => await validate(schema, { from: "a", to: ["b", "c"] }), DOWN);
        await turn();
      }
    });
  }
}

for (const [name, zod] of Object.entries({ "Zod 4": z, "Zod 3": z3 as unknown as typeof z })) {
  describe(`validation with ${name}`, () => {
    itRejects({
      "a refinement": zod.string().refine(rejecting),
      "two refinements": zod.string().refine(rejecting).refine(rejecting),
      "a synchronous refinement": zod.string().refine(throwing),
      "superRefine": zod.string().superRefine(rejecting),
      "a transform": zod.string().transform(rejecting),
      "a later step": zod.string().transform((text) => Promise.resolve(text)).refine(rejecting),
      "a custom type": zod.custom(rejecting),
      "a union's member": zod.union([zod.number(), zod.string().refine(rejecting)]).optional(),
      "a union's only member": zod.union([zod.string().refine(rejecting)] as never),
      "a described copy": zod.string().refine(rejecting).describe("A copy"),
      "a pipe's second step": zod.string().pipe(zod.string().refine(rejecting)),
      "a lazy schema": zod.lazy(() => zod.string().refine(rejecting)),
    }, (field) => zod.object({ from: field, to: zod.array(field) }));

    it("reports one error if a callback throws while another one's rejection is pending", async () => {
      const [pending, failing] = [zod.string().refine(rejecting), zod.string().refine(throwing)];
      const schemas: [StandardSchema, unknown][] = [
        [zod.object({ pending, failing }), { pending: "a", failing: "b" }],
        [zod.tuple([pending, failing]), ["a", "b"]],
        [zod.array(zod.union([zod.array(pending), failing])), [["a"], "b"]],
      ];
      for (const [schema, value] of schemas) await assert.rejects(async () => await validate(schema, value), DOWN);
      await turn();
    });

    it("keeps a synchronous schema synchronous, and calls each callback once", () => {
      const calls: string[] = [];
      const schema = zod.object({
        id: zod.string().refine(() => calls.push("refine")).transform(Number),
        rank: zod.number().default(() => calls.push("default")),
      });
      assert.deepEqual(validate(schema, { id: "7" }), { value: { id: 7, rank: 2 } });
      assert.deepEqual(calls, ["refine", "default"]);
    });

    it("gives concurrent validations their own results", async () => {
      const schema = zod.string().refine((id) => id === "down" ? rejecting() : Promise.resolve(id === "known"), "who?");
      const [down, known, unknown] = ["down", "known", "unknown"].map(async (id) => await validate(schema, id));
      await assert.rejects(down!, DOWN);
      assert.deepEqual(await known, { value: "known" });
      assert.deepEqual((await unknown!).issues?.map(({ message }) => message), ["who?"]);
    });

    it("leaves the application's own calls alone, also inside a callback", async () => {
      const inner = zod.string().refine(rejecting);
      await assert.rejects(async () => await validate(inner, "a"), DOWN);
      await assert.rejects(inner.parseAsync("a"), DOWN);
      const outer = zod.string().transform((id) => inner.parseAsync(id).catch(() => "fallback"));
      assert.deepEqual(await validate(outer, "a"), { value: "fallback" });
    });

    it("lets a fallback catch the error of a part that it runs itself", () => {
      const json = zod.string().transform((text) => JSON.parse(text));
      const fallback = (): unknown => {
        try {
          return json.parse("{");
        } catch {
          return "none";
        }
      };
      const schema = zod.object({ given: json, missing: zod.any().default(fallback) });
      assert.deepEqual(validate(schema, { given: "1" }), { value: { given: 1, missing: "none" } });
    });

    it("builds a lazy schema only when a value reaches it", async () => {
      const schema = zod.array(zod.lazy(() => declaredLater));
      assert.deepEqual(validate(schema, []), { value: [] });
      const declaredLater: z.ZodType = zod.string().refine(rejecting);
      await assert.rejects(async () => await validate(schema, ["a"]), DOWN);
      await turn();
    });

    it("guards a callback that was synchronous for earlier values", async () => {
      const schema = zod.array(zod.lazy(() => zod.string().refine((id) => id === "cached" || rejecting())));
      assert.deepEqual(validate(schema, ["cached"]), { value: ["cached"] });
      await assert.rejects(async () => await validate(schema, ["a", "b"]), DOWN);
      await turn();
    });

    it("reads a recursive getter only when a value reaches it", async () => {
      const node: z.ZodType = zod.object({
        get id() {
          return declaredLater;
        },
        get next() {
          return node.optional();
        },
      });
      const schema = zod.array(node);
      assert.deepEqual(validate(schema, []), { value: [] });
      const declaredLater: z.ZodType = zod.string().refine(rejecting);
      await assert.rejects(async () => await validate(schema, [{ id: "a", next: { id: "b" } }]), DOWN);
      await turn();
    });

    it("accepts a frozen part", () => {
      const id: z.ZodType = zod.string().transform(Number);
      Object.freeze(id);
      assert.deepEqual(validate(zod.array(id), ["1"]), { value: [1] });
    });

    it("accepts a schema that builds itself again at every level", async () => {
      const tree = (): z.ZodType => zod.object({ id: zod.string().refine(rejecting), next: zod.lazy(tree).optional() });
      await assert.rejects(async () => await validate(tree(), { id: "a", next: { id: "b" } }), DOWN);
      await turn();
    });
  });
}

it("a Zod 4 union keeps Zod's result when an asynchronous member rejects before a synchronous one", async () => {
  const result = validate(z.union([z.string().refine(rejecting), z.string()]), "a");
  // Before 4.7, Zod accepts the synchronous member and drops the other's promise. From 4.7 on, it awaits that promise.
  const { major, minor } = z.core.version;
  if (major === 4 && minor < 7) assert.deepEqual(await result, { value: "a" });
  else await assert.rejects(async () => await result, DOWN);
  await turn();
});

it("a compiled schema reports the error of an asynchronous callback only to the caller", async () => {
  const schema = z.compile(z.object({ from: z.string().refine(rejecting), to: z.string().transform(rejecting) }));
  await assert.rejects(async () => await validate(schema, { from: "a", to: "b" }), DOWN);
  await turn();
});

it("accepts a late object of Zod 3 that builds itself again at every level", () => {
  const tree = (): z3.ZodType => z3.late.object(() => ({ next: tree().optional() }));
  assert.deepEqual(validate(tree(), { next: {} }), { value: { next: {} } });
});

it("reports the errors of Zod 3's coercions only to the caller", async () => {
  const field = z3.union([z3.null(), z3.coerce.number()]);
  const value = { toString: 1 };
  await assert.rejects(
    async () => await validate(z3.object({ a: field, b: field }), { a: value, b: value }),
    TypeError,
  );
  await turn();
});

describe("validation with Zod Mini", () => {
  itRejects({
    "a refinement": mini.string().check(mini.refine(rejecting)),
    "a check function": mini.string().check(rejecting),
    "a transform": mini.pipe(mini.string(), mini.transform(rejecting)),
    "a codec": mini.codec(mini.string(), mini.string(), { decode: rejecting, encode: String }),
  }, (field) => mini.object({ from: field, to: mini.array(field) }));
});

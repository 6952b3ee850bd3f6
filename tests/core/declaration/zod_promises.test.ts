// What a validation leaves on the application's schema. validate.test.ts covers the rejections.
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { z } from "zod";
import * as mini from "zod/mini";
import { z as z3 } from "zod/v3";
import { validate } from "../../../src/declaration/validate.ts";
import type { ZodPart } from "../../../src/declaration/zod_parts.ts";

/** The functions that the guard may replace. */
function methodsOf(...parts: unknown[]): unknown[] {
  return (parts as ZodPart[]).flatMap(({ _zod, _def, _parse }) =>
    _zod
      ? [_zod.run, _zod.check, _zod.def.transform, ...methodsOf(..._zod.def.checks as unknown[] ?? [])]
      : [_parse, _def!.getter, _def!.effect?.refinement, _def!.effect?.transform]
  );
}

function assertUnchanged(schema: z.ZodType, value: unknown, parts: readonly unknown[]): void {
  // Zod replaces some methods itself during the first two parses.
  const expected = schema.parse(value);
  schema.parse(value);
  const before = methodsOf(schema, ...parts);
  assert.deepEqual(validate(schema, value), { value: expected });
  assert.deepEqual(methodsOf(schema, ...parts), before);
}

const VERSIONS = { "Zod 4": z, "Zod 3": z3, "Zod Mini": mini } as unknown as Record<string, typeof z>;

for (const [name, zod] of Object.entries(VERSIONS)) {
  const refined = (test: () => unknown): z.ZodType =>
    name === "Zod Mini" ? zod.string().check(zod.refine(test)) : zod.string().refine(test);

  describe(`a schema of ${name}`, () => {
    it("is unchanged if it has no callback, even if it is recursive", () => {
      const id = zod.string();
      const replies: z.ZodType = zod.lazy(() => zod.array(comment));
      const comment: z.ZodType = zod.object({
        id,
        replies,
        get parent() {
          return zod.optional(comment);
        },
      });
      const leaf = { id: "b", replies: [] };
      assertUnchanged(comment, { id: "a", replies: [leaf], parent: leaf }, [id, replies]);
    });

    it("is patched only by its first validation if it has a callback", () => {
      const during: unknown[][] = [];
      const id: z.ZodType = refined(() => during.push(methodsOf(id)));
      validate(id, "a");
      validate(id, "b");
      assert.deepEqual(during, [methodsOf(id), methodsOf(id)]);
    });

    it("keeps the parts beside an asynchronous callback unchanged", async () => {
      const count = zod.number();
      const line = zod.object({ count });
      line.parse({ count: 1 });
      const before = methodsOf(count, line);
      const value = { id: "a", line: { count: 1 } };
      assert.deepEqual(await validate(zod.object({ id: refined(() => Promise.resolve(true)), line }), value), {
        value,
      });
      assert.deepEqual(methodsOf(count, line), before);
    });

    it("gets no second wrapper through a copy of a part", async () => {
      const id = refined(() => Promise.resolve(true));
      await validate(id, "a");
      const before = methodsOf(id);
      await validate(zod.array(zod.lazy(() => name === "Zod 3" ? id.describe("A copy") : id.clone())), ["a", "b"]);
      assert.deepEqual(methodsOf(id), before);
    });

    it("gets no second wrapper from another copy of owed", async () => {
      const copy = await import("../../../src/declaration/zod_promises.ts?copy" as string);
      const id = refined(() => Promise.resolve(true));
      await validate(id, "a");
      const before = methodsOf(id);
      await copy.guardZodPromises(id, () => id["~standard"].validate("a"));
      assert.deepEqual(methodsOf(id), before);
    });
  });
}

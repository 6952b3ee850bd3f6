import type { StandardSchema } from "../declaration/schema.ts";
import { isPlainObject } from "../util/realm.ts";

/** A draft 7 JSON Schema, the draft that AsyncAPI supports. */
export type JsonSchema = { readonly [keyword: string]: unknown };

/**
 * Converts a schema's input type to JSON Schema, using Standard JSON Schema or else the schema's `toJSONSchema` method.
 * Returns null if the validator cannot convert it.
 *
 * `default` is omitted: it may be computed (the current time, for example), and catalogues must be reproducible. A
 * field with a default appears as optional.
 */
export function jsonSchemaOf(schema: StandardSchema | undefined): JsonSchema | null {
  if (schema === undefined) return null;
  try {
    const given = withoutFactories(schema, () => convertSchema(schema));
    return given === undefined ? null : normalize(given);
  } catch {
    // One unrepresentable schema must not fail the whole catalogue.
    return null;
  }
}

/** Parts that have no JSON form, such as a `Date`, become "anything" where the validator can do that. */
const LOOSE = { unrepresentable: "any" };

interface Convertible {
  readonly "~standard": {
    readonly jsonSchema?: { readonly input?: (options: object) => unknown };
  };
  readonly toJSONSchema?: (options: object) => unknown;
}

function convertSchema(schema: StandardSchema): unknown {
  const { "~standard": { jsonSchema }, toJSONSchema } = schema as Convertible;
  if (typeof jsonSchema?.input === "function") return jsonSchema.input({ target: "draft-07", libraryOptions: LOOSE });
  if (typeof toJSONSchema !== "function") return undefined;
  return toJSONSchema.call(schema, { target: "draft-7", io: "input", ...LOOSE });
}

function normalize(given: unknown): JsonSchema | null {
  // The round trip drops non-JSON values.
  const plain: unknown = JSON.parse(JSON.stringify(given) ?? "null");
  if (typeof plain !== "object" || plain === null || Array.isArray(plain)) return null;
  const { $schema: _, "~standard": __, ...schema } = withoutDefaults(plain) as JsonSchema;
  return schema;
}

/** Keywords whose members are named by the user, so a member called "default" is a field and must be kept. */
const NAMED = new Set(["properties", "patternProperties", "definitions", "$defs", "dependencies"]);
/** Keywords that contain data rather than subschemas. */
const VALUES = new Set(["const", "enum", "examples", "required"]);

function withoutDefaults(part: unknown): unknown {
  if (Array.isArray(part)) return part.map(withoutDefaults);
  if (typeof part !== "object" || part === null) return part;
  return Object.fromEntries(
    Object.entries(part).filter(([keyword]) => keyword !== "default").map(([keyword, value]) => {
      if (VALUES.has(keyword)) return [keyword, value];
      if (!NAMED.has(keyword)) return [keyword, withoutDefaults(value)];
      return [keyword, Object.fromEntries(Object.entries(value as object).map(([k, v]) => [k, withoutDefaults(v)]))];
    }),
  );
}

/**
 * Runs `work` with a zod schema's default factories stubbed out. zod evaluates every default when it generates JSON
 * Schema, which would run user code with possible side effects. The factories are `defaultValue` and `catchValue` on
 * `_zod.def`. `work` must be synchronous, so that the user's schema is restored before other code can use it.
 */
export function withoutFactories<R>(schema: unknown, work: () => R): R {
  const restore: (() => void)[] = [];
  try {
    // Finish the search first: it builds lazy schemas, which would keep a stub that they copied from another part.
    for (const def of [...definitionsOf(schema, new Set())]) {
      for (const [property, stub] of Object.entries(FACTORY_STUBS)) {
        const own = Object.getOwnPropertyDescriptor(def, property);
        if (own === undefined) continue;
        Object.defineProperty(def, property, { value: stub, configurable: true, enumerable: own.enumerable! });
        restore.push(() => Object.defineProperty(def, property, own));
      }
    }
    return work();
  } finally {
    for (const undo of restore.reverse()) undo();
  }
}

const FACTORY_STUBS: Readonly<Record<string, unknown>> = { defaultValue: null, catchValue: () => null };

function* definitionsOf(part: unknown, seen: Set<unknown>): Generator<object> {
  if (typeof part !== "object" && typeof part !== "function" || part === null || seen.has(part)) return;
  seen.add(part);
  const { _zod: inner } = part as { readonly _zod?: { readonly def?: object; readonly innerType?: unknown } };
  if (inner?.def === undefined) {
    const isPlain = Array.isArray(part) || isPlainObject(part);
    if (isPlain) { for (const value of Object.values(part)) yield* definitionsOf(value, seen); }
    return;
  }
  const { def } = inner;
  yield def;
  for (const property of Object.keys(def)) {
    if (property in FACTORY_STUBS) continue;
    yield* definitionsOf((def as Record<string, unknown>)[property], seen);
  }
  // The target of a lazy schema.
  yield* definitionsOf(inner.innerType, seen);
}

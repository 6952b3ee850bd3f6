/**
 * Finds the parts of a schema of Zod 3, Zod 4 or Zod Mini that can lead to a callback. Only those can return a promise
 * that rejects. Reads Zod's internals, and changes nothing.
 *
 * @module
 */

export type Members = Record<string, unknown>;

/** A schema or a check. Zod 4 and Mini have `_zod`, and Zod 3 has only `_def`. */
export interface ZodPart extends Members {
  readonly _zod?: Members & { readonly def: Members };
  readonly _def?: Members & { readonly effect?: Members };
}

/** A part that may call a callback, itself or through its children. */
export interface Caller {
  readonly part: ZodPart;
  readonly children: Caller[];
  /** False if the only callbacks would be in parts that are built on demand. */
  hasKnownCallback: boolean;
  /** The children of a lazy schema or of a shape with getters. Builds them, so a value must have reached the part. */
  readonly lateChildren: (() => Caller[]) | undefined;
}

/**
 * The types and checks that cause no rejection themselves. Any other kind counts as a callback, including those that
 * applications define. Zod 3's default and fallback are missing because it turns their errors into rejections.
 */
const PLAIN_KINDS: ReadonlySet<unknown> = new Set(
  `any array bigint boolean catch date default enum file intersection lazy literal map nan never nonoptional null
  nullable number object optional pipe prefault readonly record set string success symbol template_literal tuple
  undefined union unknown void

  bigint_format describe greater_than length_equals less_than max_length max_size meta mime_type min_length min_size
  multiple_of number_format overwrite property size_equals string_format

  ZodAny ZodArray ZodBigInt ZodBoolean ZodBranded ZodDate ZodDiscriminatedUnion ZodEnum ZodIntersection ZodLazy
  ZodLiteral ZodMap ZodNaN ZodNativeEnum ZodNever ZodNull ZodNullable ZodNumber ZodObject ZodOptional ZodPipeline
  ZodReadonly ZodRecord ZodSet ZodString ZodSymbol ZodTuple ZodUndefined ZodUnion ZodUnknown ZodVoid`.split(/\s+/),
);

const callers = new WeakMap<ZodPart, Caller | null>();

/** Returns null for a part that cannot lead to a callback, and for any other value. */
export function callerOf(part: unknown): Caller | null {
  if (!isZodPart(part)) return null;
  const known = callers.get(part);
  if (known !== undefined) return known;

  const definition = part._zod?.def ?? part._def!;
  const fields = builtFieldsOf(definition);
  const isLate = fields === undefined || definition.type === "lazy" || definition.typeName === "ZodLazy";
  let built: Caller[] | undefined;
  const build = (): Caller[] => built ??= callersAmong([part._zod?.innerType, ...Object.values(shapeOf(definition))]);
  const caller: Caller = { part, children: [], hasKnownCallback: false, lateChildren: isLate ? build : undefined };
  // Recorded before the children are read, because a recursive schema leads back here.
  callers.set(part, caller);
  caller.children.push(...callersAmong([...dataValuesOf(definition).flat(), ...fields ?? []]));
  caller.hasKnownCallback = !isPlain(part) || caller.children.some((child) => child.hasKnownCallback);
  if (isLate || caller.children.length > 0 || caller.hasKnownCallback) return caller;
  callers.set(part, null);
  return null;
}

function callersAmong(values: readonly unknown[]): Caller[] {
  return values.flatMap((value) => callerOf(value) ?? []);
}

function isPlain({ _zod, _def }: ZodPart): boolean {
  // A codec is a pipe with a transform.
  if (_zod) return PLAIN_KINDS.has(_zod.def.type ?? _zod.def.check) && _zod.def.transform === undefined;
  // Zod 3 does not catch the error of a coercion.
  return PLAIN_KINDS.has(_def!.typeName) && !_def!.coerce;
}

/** The schemas of an object's fields. Undefined if some are built on demand, which may not be possible yet. */
function builtFieldsOf(definition: Members): unknown[] | undefined {
  const property = Object.getOwnPropertyDescriptor(definition, "shape");
  if (property === undefined) return [];
  if (typeof property.value === "function") return stableFieldsOf(property.value);
  // Zod 4's accessor would run the shape's getters and keep their results. Recent versions offer the shape as `raw`.
  const shape: object | undefined = property.get ? Reflect.get(property.get, "raw") : property.value;
  const fields = shape && dataValuesOf(shape);
  return fields?.every(isZodPart) ? fields : undefined;
}

/** Zod 3's shape is a function. That of `z.late.object` may throw, or build new schemas without end. */
function stableFieldsOf(shape: () => object): unknown[] | undefined {
  try {
    const [fields, again] = [dataValuesOf(shape()), dataValuesOf(shape())];
    return fields.every((field, index) => isZodPart(field) && field === again[index]) ? fields : undefined;
  } catch {
    return undefined;
  }
}

function shapeOf({ shape }: Members): object {
  return typeof shape === "function" ? shape() : shape ?? {};
}

/** Gives undefined for a getter, such as `defaultValue`, which would call the application's function. */
function dataValuesOf(owner: object): unknown[] {
  return Object.keys(owner).map((name) => Object.getOwnPropertyDescriptor(owner, name)!.value);
}

function isZodPart(value: unknown): value is ZodPart {
  const part = value as ZodPart | null | undefined;
  return (part?._zod?.def ?? part?._def) !== undefined;
}

/** Finds and wraps the refinements and transforms of a schema of Zod 3, Zod 4 or Zod Mini. Relies on Zod's internals. */

/** A function of the application that Zod calls. */
export type Callback = (...args: unknown[]) => unknown;

/** Runs in place of a callback. */
export type Wrapper = (callback: Callback, self: unknown, args: unknown[]) => unknown;

type Members = Record<string, unknown>;

/** A schema or a check. Zod 4 and Mini have `_zod`, and Zod 3 has only `_def`. */
interface ZodNode {
  readonly _zod?: Members & { readonly def: Members };
  readonly _def?: Members;
}

/** These end the search in a recursive schema whose getters build a new schema at every level. */
const MAX_NODES = 10_000;
const MAX_DEPTH = 64;

/** Schemas share their parts, which must be wrapped only once. */
const wrapped = new WeakSet<object>();
const hasCallbacksBySchema = new WeakMap<object, boolean>();

/** Wraps the callbacks in place, and returns whether the schema may have any. */
export function wrapZodCallbacks(schema: object, wrapper: Wrapper): boolean {
  const known = hasCallbacksBySchema.get(schema);
  if (known !== undefined) return known;
  const depths = new Map<ZodNode, number>(isNode(schema) ? [[schema, 0]] : []);
  let hasCallbacks = false;
  for (const [node, depth] of depths) {
    if (wrapOwnCallback(node, wrapper)) hasCallbacks = true;
    if (depth >= MAX_DEPTH || depths.size >= MAX_NODES) continue;
    for (const child of childrenOf(node)) if (!depths.has(child)) depths.set(child, depth + 1);
  }
  hasCallbacksBySchema.set(schema, hasCallbacks);
  return hasCallbacks;
}

function wrapOwnCallback({ _zod, _def }: ZodNode, wrapper: Wrapper): boolean {
  if (_zod) return _zod.def.check === "custom" ? wrap(_zod, "check", wrapper) : wrap(_zod.def, "transform", wrapper);
  const effect = _def!.effect as Members | undefined;
  if (effect) return wrap(effect, effect.type === "refinement" ? "refinement" : "transform", wrapper);
  // Zod 3 builds a lazy schema again for every value.
  return wrap(_def!, "getter", (getter, self) => {
    const inner = getter.call(self);
    if (isNode(inner)) wrapZodCallbacks(inner, wrapper);
    return inner;
  });
}

/** Returns false if the member is not a function. */
function wrap(owner: Members, name: string, wrapper: Wrapper): boolean {
  const callback = owner[name];
  if (typeof callback !== "function") return false;
  if (wrapped.has(callback)) return true;
  // A proxy keeps an async function recognizable as one.
  const proxy = new Proxy(callback as Callback, { apply: wrapper });
  wrapped.add(proxy);
  Reflect.set(owner, name, proxy);
  return true;
}

function childrenOf({ _zod, _def }: ZodNode): ZodNode[] {
  const definition = _zod?.def ?? _def!;
  try {
    // Reading `defaultValue` would call the application's function.
    const parts = Object.keys(definition).filter((key) => key !== "defaultValue").flatMap((key) => definition[key]);
    const shape = typeof definition.shape === "function" ? definition.shape() : definition.shape;
    return [...parts, ...Object.values(shape ?? {}), _zod?.innerType].filter(isNode);
  } catch {
    // A lazy part cannot be built yet. Zod reports that if a value reaches it.
    return [];
  }
}

function isNode(value: unknown): value is ZodNode {
  const node = value as ZodNode | null | undefined;
  return (node?._zod?.def ?? node?._def) !== undefined;
}

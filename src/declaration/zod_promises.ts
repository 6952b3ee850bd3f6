/**
 * Keeps a rejection in a schema of Zod 3, Zod 4 or Zod Mini from ending the process. Relies on Zod's internals.
 *
 * Zod drops promises: that of its first, synchronous try, and all but the first when several callbacks fail.
 * `safeParseAsync` avoids only the former. So each part of the schema is patched to mark the promise that it returns as
 * handled. That changes no result and no error, also in the application's own calls.
 *
 * @module
 */

type Members = Record<string, unknown>;

/** A schema or a check. Zod 4 and Mini have `_zod`, and Zod 3 has only `_def`. */
interface ZodPart extends Members {
  readonly _zod?: Members & { readonly def: Members };
  readonly _def?: Members & { readonly effect?: Members };
}

/** Schemas share their parts, which must be patched only once. */
const guarded = new WeakSet<ZodPart>();

/** Patches a schema in place. Ignores any other value. */
export function guardZodPromises(part: unknown): void {
  if (!isZodPart(part) || guarded.has(part)) return;
  guarded.add(part);
  // This waits until a value reaches the part, because a lazy schema must not be built any earlier.
  const guardChildren = (): void => childrenOf(part).forEach(guardZodPromises);
  const { _zod, _def } = part;
  if (_zod) {
    observe(_zod, "run", markHandled, guardChildren);
    observe(_zod, "check", markHandled);
    observe(_zod.def, "transform", markHandled);
  } else {
    observe(part, "_parse", markHandled, guardChildren);
    observe(_def?.effect, "refinement", markHandled);
    observe(_def?.effect, "transform", markHandled);
    // Zod 3 builds a lazy schema again for every value.
    observe(_def, "getter", guardZodPromises);
  }
}

function markHandled(result: unknown): void {
  // The check that Zod makes. It is cheaper than `isPromise`, and this runs for every field.
  if (result instanceof Promise) result.catch(() => {});
}

/** Passes each result of a method to `onResult`. Does nothing if the method is missing or read-only. */
function observe(
  owner: Members | undefined,
  name: string,
  onResult: (result: unknown) => void,
  beforeFirstCall?: () => void,
): void {
  const method = owner?.[name];
  if (typeof method !== "function") return;
  const observed = function (this: unknown, ...args: unknown[]): unknown {
    beforeFirstCall?.();
    beforeFirstCall = undefined;
    const result = method.apply(this, args);
    onResult(result);
    return result;
  };
  // Zod reads properties of these functions, and checks whether they are async.
  Reflect.set(owner!, name, Object.setPrototypeOf(observed, method));
}

function childrenOf({ _zod, _def }: ZodPart): unknown[] {
  const definition = _zod?.def ?? _def!;
  // Leaves out getters, such as `defaultValue`, which would call the application's function.
  const members = Object.values(Object.getOwnPropertyDescriptors(definition)).flatMap(({ value }) => value);
  const shape = typeof definition.shape === "function" ? definition.shape() : definition.shape;
  return [...members, ...Object.values(shape ?? {}), _zod?.innerType];
}

function isZodPart(value: unknown): value is ZodPart {
  const part = value as ZodPart | null | undefined;
  return (part?._zod?.def ?? part?._def) !== undefined;
}

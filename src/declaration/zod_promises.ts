/**
 * Keeps a rejection in a schema of Zod 3, Zod 4 or Zod Mini from ending the process. Relies on Zod's internals.
 *
 * Zod drops promises: that of its first, synchronous try, and all but the first when several callbacks fail.
 * `safeParseAsync` avoids only the former. So the parts that lead to a callback are patched to mark the promises that
 * they return as handled, which changes no result and no error.
 *
 * A lazy schema shows its callbacks only once a value reaches it, so it is patched for the validation, and restored if
 * the whole schema shows none. Otherwise the patches stay, because adding them costs far more than validating does.
 *
 * Before Zod 4.7, a rejection can still go unhandled in a compiled schema.
 *
 * @module
 */
import { type Caller, callerOf, type Members } from "./zod_parts.ts";

/** Marks a wrapper. Registered, so that another copy of this module recognises it too. */
const PATCH: unique symbol = Symbol.for("owed.zodPatch");

type Method = ((...args: unknown[]) => unknown) & { [PATCH]?: Patch };

interface Patch {
  readonly owner: Members;
  readonly name: string;
  readonly original: Method;
}

/** Calls `validate`, and handles the promises that the schema drops. */
export function guardZodPromises<R>(schema: unknown, validate: () => R): R {
  const caller = callerOf(schema);
  if (caller === null) return validate();
  const guard = new Guard();
  try {
    guard.cover(caller);
    return validate();
  } finally {
    guard.end();
  }
}

/** The patches that one validation adds. */
class Guard {
  #state: "temporary" | "permanent" | "removed" = "temporary";
  readonly #temporary: Patch[] = [];

  /** Patches a part and its children, unless they are patched already. */
  cover(caller: Caller | null): void {
    if (caller === null || this.#state === "removed") return;
    const { part, children, lateChildren } = caller;
    const { _zod, _def } = part;
    if (caller.hasKnownCallback) this.#state = "permanent";
    if (_zod ? patchOf(_zod, "run") : patchOf(part, "_parse")) return;
    if (_zod) {
      this.#observe(_zod, "run", this.#markChainHandled, lateChildren);
      this.#observe(_zod, "check", this.#markHandled);
      this.#observe(_zod.def, "transform", this.#markHandled);
    } else {
      this.#observe(part, "_parse", this.#markHandled, lateChildren);
      this.#observe(_def?.effect, "refinement", this.#markHandled);
      this.#observe(_def?.effect, "transform", this.#markHandled);
      // Zod 3 builds a lazy schema again for every value.
      this.#observe(_def, "getter", (built) => this.cover(callerOf(built)));
    }
    for (const child of children) this.cover(child);
  }

  /** Restores the schema, unless it has shown a callback or returned a promise. */
  end(): void {
    const patches = this.#temporary.splice(0);
    if (this.#state === "permanent") return;
    this.#state = "removed";
    for (const patch of patches) {
      const { owner, name, original } = patch;
      // Zod replaces a method itself when it compiles a schema.
      if (patchOf(owner, name) === patch) Reflect.set(owner, name, original);
    }
  }

  readonly #markHandled = (result: unknown): void => {
    // The check that Zod makes.
    if (!(result instanceof Promise)) return;
    result.catch(() => {});
    if (this.#state === "temporary") this.#state = "permanent";
  };

  /** A Zod 4 container chains on each child's promise, and drops those chains if a later child throws synchronously. */
  readonly #markChainHandled = (result: unknown): void => {
    this.#markHandled(result);
    if (result instanceof Promise) Reflect.defineProperty(result, "then", { value: thenHandled, configurable: true });
  };

  /** Passes each result of a method to `onResult`. Does nothing if the method is missing, read-only or patched. */
  #observe(
    owner: Members | undefined,
    name: string,
    onResult: (result: unknown) => void,
    lateChildren?: () => Caller[],
  ): void {
    if (typeof owner?.[name] !== "function" || patchOf(owner, name)) return;
    const method = owner[name] as Method;
    // A copy of a patched part, as `describe` makes, has that part's wrapper.
    const original = method[PATCH]?.original ?? method;
    let beforeFirstCall = lateChildren && ((): void => lateChildren().forEach((child) => this.cover(child)));
    const wrapper: Method = function (this: unknown, ...args: unknown[]): unknown {
      beforeFirstCall?.();
      beforeFirstCall = undefined;
      const result = original.apply(this, args);
      onResult(result);
      return result;
    };
    // Zod reads properties of these functions, and checks whether they are async.
    Object.setPrototypeOf(Object.assign(wrapper, original), Object.getPrototypeOf(original));
    const patch = wrapper[PATCH] = { owner, name, original };
    // Zod 3 inherits `_parse`. The hidden property stays, because deleting it each time makes Bun parse half as fast.
    if (!Object.hasOwn(owner, name)) Reflect.defineProperty(owner, name, { writable: true, configurable: true });
    if (Reflect.set(owner, name, wrapper) && this.#state === "temporary") this.#temporary.push(patch);
  }
}

function thenHandled(this: Promise<unknown>, ...callbacks: Parameters<Promise<unknown>["then"]>): Promise<unknown> {
  const chained = Promise.prototype.then.apply(this, callbacks);
  chained.catch(() => {});
  return chained;
}

function patchOf(owner: Members, name: string): Patch | undefined {
  const patch = (owner[name] as Method | undefined)?.[PATCH];
  return patch?.owner === owner ? patch : undefined;
}

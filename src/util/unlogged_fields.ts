/**
 * Keeps a context's `key` and `actor`, which may be personal data, out of logs. They must be enumerable for
 * `{ ...ctx }`, so they are accessors, which consoles do not call, and `toJSON` leaves them out. An inspection hook
 * would not do, because `console.dir` ignores it. A field without a value is plain, because defining an accessor costs
 * every delivery time and memory.
 *
 * @module
 */

interface UnloggedFields {
  key?: string | undefined;
  actor?: string | undefined;
}

/** Not a private field, which a proxy of the context could not read. It holds a function, which prints no values. */
const VALUES: unique symbol = Symbol("unlogged fields");

interface Holder {
  readonly [VALUES]: () => UnloggedFields;
}

/** Shared by all contexts, because accessors of their own would make each a slow object. */
const [KEY, ACTOR] = [accessorOf("key"), accessorOf("actor")];

/** Adds the fields to a context. Its class must only `declare` them, and use {@linkcode loggedFields} in `toJSON`. */
export function defineUnloggedFields(context: UnloggedFields, fields: UnloggedFields): void {
  const { key, actor } = fields;
  if (key !== undefined || actor !== undefined) holdValues(context, fields);
  if (key !== undefined) Object.defineProperty(context, "key", KEY);
  else context.key = undefined;
  if (actor !== undefined) Object.defineProperty(context, "actor", ACTOR);
  // A consumer's context has no actor.
  else if ("actor" in fields) context.actor = undefined;
}

/** Copies a context's other fields. */
export function loggedFields(context: object): object {
  return Object.fromEntries(Object.entries(context).filter(([name]) => name !== "key" && name !== "actor"));
}

function accessorOf(name: keyof UnloggedFields): PropertyDescriptor {
  return {
    enumerable: true,
    configurable: true,
    get(this: Holder): string | undefined {
      return this[VALUES]()[name];
    },
    set(this: Holder, value: string | undefined): void {
      // New values, so that an object that inherits from a context does not change that context.
      holdValues(this, { ...this[VALUES](), [name]: value });
    },
  };
}

function holdValues(context: object, fields: UnloggedFields): void {
  Object.defineProperty(context, VALUES, { value: () => fields, configurable: true });
}

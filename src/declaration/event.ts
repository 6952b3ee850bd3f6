import type { Json, JsonOf } from "./json.ts";
import { rejectUnknownOptions, requireCallable, requireFlag, requireName } from "../util/validation.ts";
import { type Retention, type StoredRetention, storedRetention } from "./retention.ts";
import type { InputOf, OutputOf, StandardSchema } from "./schema.ts";
import { recordOrigin } from "../util/copies.ts";

/** Options of {@linkcode event}. */
export interface EventOptions<Output, Schema extends StandardSchema | undefined = undefined> {
  /** The payload's version, a whole number from 1 to 32767; stored on every row. Default 1. */
  readonly version?: number;
  /**
   * Any Standard Schema. It validates at fire, and parses again for every attempt. Fields that it does not declare are
   * neither stored nor published, unless it passes them on to receivers, as a loose object does and ArkType does by
   * default. Default: any JSON, which is kept whole.
   *
   * To find those fields, owed may run the schema several times, also with made-up values. Keep side effects out of it.
   * These rules decide what is stored:
   *
   * - An object schema keeps its declared fields, even if `catch` or a transform discards their values.
   * - A loose object, a record or `unknown` keeps every field, except unchecked ones that a transform drops. So
   *   `z.looseObject({ id: z.int() })` stores a whole row, but only `id` if you add `.transform((row) => row.id)`.
   * - A union, or an object that a preprocessor or `upgrade` copies, keeps the fields that the schema requires, and
   *   those whose values can change its output.
   * - A list keeps every element that the schema reads, and a string is stored whole.
   * - ArkType's `"+": "delete"` applies only to the object that has it, not to nested ones. An optional `unknown` field
   *   that a morph drops is removed.
   *
   * If owed cannot tell whether the schema needs a field, `fire` throws `PayloadRefused` and names it. It also refuses
   * a value that is not JSON if the schema reads it, even in a member of a union that does not match, or only to omit
   * it. A schema that throws before an attempt is retried, like a receiver that throws.
   */
  readonly schema?: Schema;
  /**
   * Derives the aggregate id, used for ordering and partitioning, from the parsed payload. The id must be non-blank and
   * at most 255 characters. Errors propagate from `fire`.
   */
  readonly key?: (payload: Output) => string;
  /** The topic to publish under; stored with the event. See `publish`. */
  readonly topic?: string;
  /** How long the event is to be kept; stored on the event's row. See `pruneEvents`. */
  readonly retention?: Retention;
  /**
   * Payload paths to redact in output and logs, such as `"card.number"` or `"lines[].name"`. A path applies to every
   * element of a list unless it gives an index; `*` matches any key and `**` any depth. Receivers still get the values.
   *
   * JSONPath and JSON Pointer forms work too. Keys are case-sensitive, and a path that matches nothing is ignored.
   *
   * The values are also masked in errors, keys, targets, actors and correlation ids, even if their case was changed or
   * they were escaped or truncated. Errors that were stored before the path was declared stay as they are. A process
   * that does not declare this event masks every value of its payload, as it does for an event that no application has
   * recorded. A target without a delivery is hidden whole if its receiver may get such an event. If a consumer only
   * ever runs inside your open transactions, its keys are masked only by processes that list it.
   */
  readonly private?: readonly string[];
  /**
   * Converts an older payload to the current version before schema validation, and returns it. It receives the stored
   * version, so one function covers all older versions.
   */
  readonly upgrade?: (payload: Json, fromVersion: number) => unknown;
  /**
   * Records in the catalogue that the name is meant as a command (`send_email`) rather than a fact (`order.placed`).
   * Default false.
   */
  readonly imperative?: boolean;
}

/**
 * A declared event. Call it with a payload to get what `fire` takes.
 *
 * `name` identifies stored events, so keep it stable when the variable is renamed or moved.
 */
export interface EventDefinition<Input = unknown, Output = Input> {
  /** Creates an instance to pass to `fire`. */
  (payload: JsonOf<Input>): EventInstance<Input, Output>;
  /** The stable name stored with each event. */
  readonly name: string;
  /** The payload's version. */
  readonly version: number;
  /** The schema, if any. */
  readonly schema: StandardSchema | undefined;
  /** See {@linkcode EventOptions.key}. */
  readonly key: ((payload: Output) => string) | undefined;
  /** See {@linkcode EventOptions.topic}. */
  readonly topic: string | undefined;
  /** The retention in its stored form. */
  readonly retention: StoredRetention;
  /** See {@linkcode EventOptions.upgrade}. */
  readonly upgrade: ((payload: Json, fromVersion: number) => unknown) | undefined;
  /** See {@linkcode EventOptions.private}. */
  readonly private: readonly string[];
  /** See {@linkcode EventOptions.imperative}. */
  readonly imperative: boolean;
}

/** Any declared event, whatever its payload. */
// deno-lint-ignore no-explicit-any
export type AnyEventDefinition = EventDefinition<any, any>;

/** An event with its payload, ready to fire. Without type arguments it matches any event. */
// deno-lint-ignore no-explicit-any -- `unknown` would fit none: `key` takes the payload as an argument
export interface EventInstance<Input = any, Output = Input> {
  /** Its declaration. */
  readonly definition: EventDefinition<Input, Output>;
  /** The payload as given. */
  readonly payload: unknown;
}

const OPTIONS = ["version", "schema", "key", "topic", "retention", "upgrade", "private", "imperative"];
const declared = new WeakSet<object>();

/**
 * Declares an event with a schema: a fact in the past tense. `fire` takes the schema's input, and receivers get its
 * output.
 *
 * @param name the stable name stored with each event, such as `"orders.placed"`
 * @returns the declaration; call it with a payload to get what `fire` takes
 * @throws {TypeError} for an unknown option or one of the wrong type, naming the event and what is allowed
 * @throws {RangeError} if the version is not an integer from 1 to 32767, or the retention is out of range
 *
 * @example With a schema
 * ```ts
 * import { event } from "@owed/outbox";
 * import { z } from "zod";
 *
 * const OrderPlaced = event("orders.placed", {
 *   version: 1,
 *   schema: z.object({ orderId: z.int(), total: z.string() }),
 *   key: (order) => `order-${order.orderId}`,
 * });
 * const placed = OrderPlaced({ orderId: 1, total: "49.00" });
 * console.log(placed.definition.version); // 1
 * ```
 */
export function event<S extends StandardSchema>(
  name: string,
  options: EventOptions<OutputOf<S>, S> & { readonly schema: S },
): EventDefinition<InputOf<S>, OutputOf<S>>;
/**
 * Declares an event without a schema. The payload may be any JSON; its type is checked only at compile time.
 *
 * @param name the stable name stored with each event, such as `"stock.low"`
 * @returns the declaration; call it with a payload to get what `fire` takes
 * @throws {TypeError} for an unknown option or one of the wrong type, naming the event and what is allowed
 * @throws {RangeError} if the version is not an integer from 1 to 32767, or the retention is out of range
 *
 * @example Typed without a schema
 * ```ts
 * import { event } from "@owed/outbox";
 *
 * const StockLow = event<{ sku: string; left: number }>("stock.low");
 * const low = StockLow({ sku: "tea", left: 2 });
 * console.log(low.definition.name); // stock.low
 * ```
 */
export function event<Payload = Json>(
  name: string,
  options?: EventOptions<Payload>,
): EventDefinition<Payload, Payload>;
export function event(
  name: string,
  options: EventOptions<never, StandardSchema | undefined> = {},
): EventDefinition<unknown, never> {
  requireName(name, "declare an event", "its name");
  const what = `event "${name}"`;
  rejectUnknownOptions(options, OPTIONS, `declare ${what}`);
  const { version = 1, schema, key, topic, upgrade } = options;
  if (!Number.isInteger(version) || version < 1 || version > 32767) {
    throw new RangeError(`Cannot declare ${what}: version is a whole number from 1 to 32767, got ${String(version)}`);
  }
  if (schema !== undefined && typeof schema?.["~standard"]?.validate !== "function") {
    throw new TypeError(
      `Cannot declare ${what}: schema must implement Standard Schema v1 (zod, valibot, arktype, ...)`,
    );
  }
  for (const [option, value] of Object.entries({ key, upgrade })) {
    requireCallable(value, `declare ${what}`, option);
  }
  // Rest and default parameters reduce `length`, so only an excess is certainly wrong.
  if (upgrade !== undefined && upgrade.length > 2) {
    throw new TypeError(
      `Cannot declare ${what}: upgrade takes (payload, fromVersion), got ${upgrade.length} parameters`,
    );
  }
  if (topic !== undefined) requireName(topic, `declare ${what}`, "topic");
  requireFlag(options.imperative, `declare ${what}`, "imperative");
  const retention = storedRetention(options.retention, `the retention of ${what}`);

  const definition = (payload: unknown): EventInstance<unknown, never> => ({
    definition: definition as unknown as EventDefinition<unknown, never>,
    payload,
  });
  Object.defineProperty(definition, "name", { value: name, enumerable: true });
  const complete = Object.freeze(
    Object.assign(definition, {
      version,
      schema,
      key,
      topic,
      retention,
      upgrade,
      private: privatePaths(what, options.private),
      imperative: options.imperative ?? false,
    }),
  );
  declared.add(recordOrigin(complete));
  return complete as unknown as EventDefinition<unknown, never>;
}

function privatePaths(what: string, paths: readonly string[] = []): readonly string[] {
  if (Array.isArray(paths) && paths.every((path) => typeof path === "string" && path !== "")) {
    return Object.freeze([...paths]);
  }
  throw new TypeError(
    `Cannot declare ${what}: private must be a list of paths such as "card.number" or "lines[].name"`,
  );
}

/** Whether a value was made by {@linkcode event}. */
export function isEvent(value: unknown): value is AnyEventDefinition {
  return typeof value === "function" && declared.has(value);
}

/** The type of {@linkcode anyEvent}. */
export interface AnyEvent {
  /** Distinguishes the marker from an event definition. */
  readonly every: true;
}

/**
 * Subscribes a receiver to every event, including those declared later. The payload is the output of the event's
 * schema, or plain JSON if it has none.
 *
 * @example An audit trail
 * ```ts
 * import { anyEvent, receiver } from "@owed/outbox";
 *
 * const audit = receiver(anyEvent, "audit.trail", (payload, ctx) => {
 *   console.log(ctx.eventName, payload);
 * });
 * ```
 */
export const anyEvent: AnyEvent = recordOrigin(Object.freeze({ every: true }));

/** The topic used when the publisher sets none: the event's topic, or else its name. */
export function publishedTopic(
  { topic, name }: { readonly topic?: string | null | undefined; readonly name: string },
): string {
  return topic ?? name;
}

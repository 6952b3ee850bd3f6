/** Shows what a schema's output holds. */
import { isDate, isInstance, isPromise } from "../../util/realm.ts";
import { isContainer } from "../payload_paths.ts";
import { camelCaseOf } from "./unmatched_parts.ts";

/** Matches a method that may reach state outside its instance's properties, as `this.#id` and `ids.get(this)` do. */
const USES_HIDDEN_STATE = /\bthis\b(?!\.[\w$])|\[native code\]/;

/**
 * Copies an output into plain objects and arrays, which can be compared. An object that occurs again is left out.
 *
 * @param input the part of the payload in the same place, also in camel case
 * @param onOpaque called for a function or an instance with hidden state, unless it stands for one value, as a URL does
 * @param callsGetters false inside a getter's result, which may be a new instance with the same getter
 */
export function visibleForm(
  value: unknown,
  input?: unknown,
  seen: Set<unknown> = new Set(),
  onOpaque?: () => void,
  callsGetters: boolean = true,
): unknown {
  if (Object(value) !== value || isDate(value) || ArrayBuffer.isView(value)) return value;
  if (seen.has(value)) return undefined;
  seen.add(value);
  // What stands for one value has no fields to hide, and neither have the objects inside it.
  if (input !== undefined && !isContainer(input)) onOpaque = undefined;
  let inputs: Map<string, unknown> | undefined;
  const formOf = (part: unknown, key: string | number, calls: boolean = callsGetters): unknown => {
    // Most objects hold only primitives, and need no index of the input.
    if (Object(part) !== part) return part;
    if (onOpaque && isContainer(input)) inputs ??= partsByName(input);
    return visibleForm(part, inputs?.get(String(key)), seen, onOpaque, calls);
  };
  if (Array.isArray(value) || isInstance(value, Set)) return Array.from(value, (part, index) => formOf(part, index));
  const isMap = isInstance(value, Map);
  if (isMap && !value.keys().every((key) => typeof key === "string")) return formOf([...value], "");
  const entries = (isMap ? [...value] as [string, unknown][] : Object.entries(value as object))
    .map(([key, part]) => [key, formOf(part, key)]);
  if (isMap || isContainer(value)) return Object.fromEntries(entries);
  let isOpaque = Reflect.ownKeys(value as object).length > entries.length;
  for (const [key, { get, value: method }] of membersOf(value as object)) {
    if (typeof method === "function" && key !== "constructor") isOpaque ||= USES_HIDDEN_STATE.test(String(method));
    try {
      const result = callsGetters ? get?.call(value) : undefined;
      if (isPromise(result)) result.catch(() => {});
      else if (get) entries.push([key, formOf(result, key, false)]);
    } catch {
      // A getter that throws shows nothing.
    }
  }
  if (isOpaque) onOpaque?.();
  return Object.fromEntries(entries);
}

/** A part's own name takes precedence over another's name in camel case. */
function partsByName(container: object): Map<string, unknown> {
  const entries = Object.entries(container);
  return new Map([...entries.map(([key, part]) => [camelCaseOf(key), part] as const), ...entries]);
}

/** The methods and getters of an instance's classes. */
function membersOf(instance: object): [string, PropertyDescriptor][] {
  const owner = Object.getPrototypeOf(instance);
  if (owner === null || Object.getPrototypeOf(owner) === null) return [];
  return [...membersOf(owner), ...Object.entries(Object.getOwnPropertyDescriptors(owner))];
}

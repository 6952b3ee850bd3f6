import { isPlainObject } from "../util/realm.ts";
import type { AnyEventDefinition } from "./event.ts";
import { FIELD_NAME } from "./payload_paths.ts";
import { redact } from "./redact.ts";
import { watchValidation } from "./watched_validation.ts";

/**
 * Lists the paths of the fields that an event's schema drops, such as `lines[].cost`. A field that a transform renames
 * or combines is not dropped. A key that may be data is shown as `*`. Runs the schema again.
 *
 * @param decoded the schema's output for `payload`
 */
export async function droppedFields(
  definition: AnyEventDefinition,
  payload: unknown,
  decoded: unknown,
): Promise<string[]> {
  const usages = await watchValidation(definition.schema!, payload);
  const onlyOmits = isPartOf(decoded, payload);
  const paths = new Set<string>();

  function visit(input: unknown, output: unknown, redacted: unknown, path: string): void {
    if (Array.isArray(input)) {
      input.forEach((element, i) => visit(element, childOf(output, i), childOf(redacted, i), `${path}[]`));
    }
    if (!isPlainObject(input)) return;
    const { declared, read, isEnumerated } = usages.get(input)!;
    // The schema never looked into this object, but may have kept it whole in a class instance or a closure.
    if (declared.size === 0 && read.size === 0 && !isPlainObject(output)) return;
    const mayBeRecord = isEnumerated && (declared.size === 0 || [...read].some((key) => !declared.has(key)));
    const isPrivate = !isPlainObject(redacted);
    const addsNoKey = isPlainObject(output) && Object.keys(output).every((key) => Object.hasOwn(input, key));
    for (const [key, value] of Object.entries(input)) {
      if (value === undefined) continue;
      const isIgnored = !read.has(key);
      // A field that the schema read may have been renamed, so it counts as dropped only if the output gained nothing
      // in its place. Removing a null or an empty string is not reported.
      const isOmitted = (isEnumerated && !declared.has(key) ? addsNoKey : onlyOmits) && value !== null && value !== "";
      // Name the key only if it is a field name. A record's keys are data, such as email addresses, and must not be
      // logged. A transform can also ask for such a key, so declared keys must match `FIELD_NAME` too.
      const isField = isEnumerated === undefined ? isIgnored : declared.has(key) || !mayBeRecord;
      const isShown = isField && !isPrivate && FIELD_NAME.test(key);
      const inner = `${path}${path && "."}${isShown ? key : "*"}`;
      if (!hasChild(output, key) && (isIgnored || isOmitted)) paths.add(inner);
      else visit(value, childOf(output, key), childOf(redacted, key), inner);
    }
  }

  visit(payload, decoded, redact(definition, payload), "");
  return [...paths];
}

/** Calls back with each key of the input, at any depth, that the output lacks at the same place. */
export function forEachMissingKey(
  input: unknown,
  output: unknown,
  onMissing: (key: string, depth: number) => void,
  depth: number = 0,
): void {
  if (typeof input !== "object" || input === null) return;
  if (Array.isArray(input)) {
    for (let i = 0; i < input.length; i++) forEachMissingKey(input[i], childOf(output, i), onMissing, depth + 1);
    return;
  }
  for (const key in input) {
    const value = (input as Record<string, unknown>)[key];
    if (value !== undefined && !hasChild(output, key)) onMissing(key, depth);
    if (typeof value === "object") forEachMissingKey(value, childOf(output, key), onMissing, depth + 1);
  }
}

/** Whether `part` equals `whole`, except for fields that it omits. */
function isPartOf(part: unknown, whole: unknown): boolean {
  if (Array.isArray(part) && Array.isArray(whole)) {
    return part.length === whole.length && part.every((element, i) => isPartOf(element, whole[i]));
  }
  if (!isPlainObject(part) || !isPlainObject(whole)) return part === whole;
  return Object.keys(part).every((key) => isPartOf(part[key], whole[key]));
}

function hasChild(parent: unknown, key: string | number): parent is Record<string, unknown> {
  return typeof parent === "object" && parent !== null && Object.hasOwn(parent, key);
}

function childOf(parent: unknown, key: string | number): unknown {
  return hasChild(parent, key) ? parent[key] : undefined;
}

import { droppedFields, forEachMissingKey } from "../declaration/dropped_fields.ts";
import type { AnyEventDefinition } from "../declaration/event.ts";
import { errorType, logger } from "../util/log.ts";
import { hasWarned, warnOnce } from "../util/once.ts";

const log = logger(["firing"]);

const PROBLEM = "dropped fields";
const MAX_PATHS_SHOWN = 20;
/**
 * After this many payloads with new missing keys, only one in `SAMPLE_INTERVAL` is checked. Otherwise a schema that
 * transforms a record with arbitrary keys, such as ids, would be run again on every fire.
 */
const MAX_UNSAMPLED = 50;
const SAMPLE_INTERVAL = 100;
const MAX_CHECKED_KEYS = 1000;

/** What this process knows about one event type. */
interface CheckState {
  /** Keys that the schema's output lacks and that need no further check, by their depth in the payload. */
  readonly checkedKeys: Set<string>[];
  payloadsWithNewKeys: number;
}

const states = new WeakMap<AnyEventDefinition, CheckState>();

/**
 * Warns once per event type if its schema drops fields. Receivers do not see those, but they are stored and published.
 * Most calls only compare keys. One that finds a new key missing runs the schema again, and returns a promise.
 *
 * @param decoded the schema's output for `payload`
 */
export function warnOfDroppedFields(
  definition: AnyEventDefinition,
  payload: unknown,
  decoded: unknown,
): Promise<void> | undefined {
  if (definition.schema === undefined || hasWarned(definition, PROBLEM, null)) return undefined;
  let state = states.get(definition);
  if (!state) states.set(definition, state = { checkedKeys: [], payloadsWithNewKeys: 0 });
  return needsCheck(state, payload, decoded) ? check(definition, payload, decoded) : undefined;
}

function needsCheck(state: CheckState, payload: unknown, decoded: unknown): boolean {
  const { checkedKeys } = state;
  let hasNewKey = false;
  forEachMissingKey(payload, decoded, (key, depth) => hasNewKey ||= !checkedKeys[depth]?.has(key));
  if (!hasNewKey) return false;
  const count = ++state.payloadsWithNewKeys;
  if (count > MAX_UNSAMPLED && count % SAMPLE_INTERVAL !== 0) return false;
  forEachMissingKey(payload, decoded, (key, depth) => {
    const keys = checkedKeys[depth] ??= new Set();
    if (keys.size < MAX_CHECKED_KEYS) keys.add(key);
  });
  return true;
}

async function check(definition: AnyEventDefinition, payload: unknown, decoded: unknown): Promise<void> {
  const event = definition.name;
  const paths = await droppedFields(definition, payload, decoded).catch((error) => {
    // The payload is valid, so its fire must not fail.
    log.debug("could not check {event} for dropped fields ({error})", { event, error: errorType(error) });
    return [];
  });
  if (paths.length === 0) return;
  warnOnce(definition, PROBLEM, null, () => {
    const more = paths.length > MAX_PATHS_SHOWN ? ` and ${paths.length - MAX_PATHS_SHOWN} more` : "";
    log.warn(
      "{event} was fired with fields that its schema drops: {paths}. Receivers do not see them, but they are stored, " +
        "and publishers and webhooks send them. Fire only the fields that you mean to send, or declare them; a strict " +
        "schema refuses any others. This is logged once per event type",
      { event, paths: paths.slice(0, MAX_PATHS_SHOWN).join(", ") + more },
    );
  });
}

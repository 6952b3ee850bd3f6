import { isIntake, listensTo, type Receiver } from "./receiver.ts";
import type { Registry } from "./registry.ts";

/** Why only another release of the application can run a delivery. */
export type ReleaseMismatch = "undeclaredEvent" | "newerVersion";

/** Why this release's receiver cannot take a stored event; undefined if it can. */
export function releaseMismatchOf(
  { events }: Registry,
  receiver: Receiver,
  { name, version }: { readonly name: string; readonly version: number },
): ReleaseMismatch | undefined {
  const definition = events.get(name);
  if (definition === undefined || !listensTo(receiver, definition)) {
    // The receiver for events that are fired from SQL accepts any name.
    return isIntake(receiver) ? undefined : "undeclaredEvent";
  }
  if (version <= definition.version) return undefined;
  // Publishers send any version unchanged, and consumers upgrade it. With `alsoAs` the version must be known here, or
  // consumers of the converted versions would never receive the event.
  const { publishes } = receiver.policy;
  return publishes && !publishes.alsoAs.some((other) => other.name === name) ? undefined : "newerVersion";
}

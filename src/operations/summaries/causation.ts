import type { OutboxSetup } from "../../core.ts";
import { type ChainEvent, summaryQueries } from "./queries.ts";
import { maskEvents } from "../inspect/masks.ts";
import { unmask } from "../shared/references.ts";

/** Keeps the tree small enough to draw. The list of events pages through a longer chain. */
const MAX_EVENTS = 200;

/** An event and those that it caused, in firing order. */
export interface CausationNode extends ChainEvent {
  readonly effects: readonly CausationNode[];
}

/** Nests a correlation's events by cause. An event whose cause is missing or outside the chain becomes a root. */
export async function causationTree(
  core: OutboxSetup,
  correlationId: string,
): Promise<{ roots: CausationNode[]; count: number; isPartial: boolean }> {
  const stored = await unmask(core, { correlationId }, "show a causation tree");
  const events = await maskEvents(
    core,
    await core.storage.queries(summaryQueries).chain(stored.correlationId, MAX_EVENTS + 1),
  );
  events.sort((a, b) => a.atMs - b.atMs || (a.id < b.id ? -1 : 1));
  const isPartial = events.splice(MAX_EVENTS).length > 0;
  const ids = new Set<string | null>(events.map(({ id }) => id));
  const byCause = Map.groupBy(events, ({ causationId }) => ids.has(causationId) ? causationId : null);
  const effectsOf = (id: string | null): CausationNode[] =>
    (byCause.get(id) ?? []).map((event) => ({ ...event, effects: effectsOf(event.id) }));
  return { roots: effectsOf(null), count: events.length, isPartial };
}

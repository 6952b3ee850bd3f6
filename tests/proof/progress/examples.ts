import type { ReceiverSpec, Scenario } from "./scenario.ts";

function oneRelay(...receivers: ReceiverSpec[]): Scenario {
  return { relays: [{ slots: 10 }], receivers };
}

const hung = { count: 30, takesMs: 12_000 };
const healthy = { count: 5, at: 2_000 };

/** Combinations in which work is known to starve easily. Mutants refer to these titles. */
export const EXAMPLES: Readonly<Record<string, Scenario>> = {
  "a receiver beside a hung one": oneRelay({ key: "a", loads: [hung] }, { key: "b", loads: [healthy] }),
  "a receiver beside a slow backlog": oneRelay(
    { key: "a", loads: [{ count: 200, takesMs: 400 }] },
    { key: "b", loads: [{ count: 10, at: 500, takesMs: 6_000 }] },
  ),
  "a target beside a hung one": oneRelay({ key: "a", perTarget: {}, loads: [hung, healthy] }),
  "an ordered target beside a hung one": oneRelay({ key: "a", ordered: true, perTarget: {}, loads: [hung, healthy] }),
  "a target beside twenty hung ones": oneRelay({ key: "a", perTarget: {}, loads: [{ ...hung, targets: 20 }, healthy] }),
  "a receiver beside a busy target with a limit": oneRelay(
    { key: "a", perTarget: {}, concurrency: 2, loads: [{ count: 10, takesMs: 300 }] },
    { key: "b", loads: [{ count: 10, at: 320, takesMs: 4_000 }] },
    { key: "c", loads: [] },
  ),
  "an ordered receiver beside a slow one, with one slot": {
    relays: [{ slots: 1 }],
    receivers: [
      { key: "a", ordered: true, loads: [{ count: 2, takesMs: 4_000 }] },
      { key: "b", loads: [{ count: 30, everyMs: 250, takesMs: 300 }] },
    ],
  },
  "targets of two relays that race for a global slot": {
    relays: [{ slots: 4 }, { slots: 10 }],
    receivers: [{
      key: "a",
      perTarget: {},
      globalConcurrency: 1,
      rate: 2,
      loads: [{ count: 60, at: 269, takesMs: 300, everyMs: 100, targets: 20 }],
    }],
  },
  "a slow delivery after a deferral": oneRelay(
    { key: "a", loads: [{ count: 1, defers: { forMs: 500, pauses: true } }] },
    { key: "b", loads: [{ count: 1, at: 100, takesMs: 10_000 }] },
    { key: "c", loads: [healthy] },
  ),
  "a crash suspect beside a limited backlog": oneRelay(
    { key: "a", loads: [{ count: 1, crashes: 2 }] },
    { key: "b", rate: 1000, loads: [{ count: 800, at: 6_000 }] },
  ),
  "batches with concurrency and rate limits": oneRelay(
    { key: "a", batch: { max: 100 }, concurrency: 1, rate: 1000, loads: [{ count: 500, takesMs: 1_000 }] },
    { key: "b", loads: [] },
  ),
  "lingering batches with a rate limit": oneRelay(
    { key: "a", batch: { max: 30, lingerMs: 2_000 }, rate: 5, loads: [{ count: 20 }] },
  ),
  "a linger longer than the rate period": oneRelay(
    { key: "a", batch: { max: 30, lingerMs: 4_000 }, perTarget: { rate: 5 }, loads: [{ count: 8, everyMs: 600 }] },
  ),
  "a pause while a batch lingers": oneRelay(
    {
      key: "a",
      batch: { max: 5, lingerMs: 2_000 },
      loads: [{ count: 1, pause: { of: "receiver", at: 200, forMs: 4_000 } }],
    },
  ),
  "a deferral while a batch lingers": oneRelay(
    { key: "a", batch: { max: 5, lingerMs: 2_000 }, loads: [{ count: 1 }] },
    { key: "b", loads: [{ count: 1, at: 200, defers: { forMs: 4_000, pauses: true } }] },
  ),
  "more eager deliveries than the firing process has slots": oneRelay({
    key: "a",
    eager: true,
    loads: [{ ...hung, at: 700 }],
  }),
  "a limited backlog under constant eager firing": oneRelay(
    { key: "a", eager: true, globalConcurrency: 1, loads: [{ count: 200, everyMs: 20, takesMs: 85 }] },
  ),
};

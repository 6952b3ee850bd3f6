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
  // In these three, the first targets prove fast and have a second row, while most of the others are still untried.
  "a fast target beside many new ones, under a concurrency limit": {
    ...oneRelay({ key: "a", perTarget: {}, concurrency: 4, loads: [{ count: 50, takesMs: 200, targets: 40 }] }),
    endMs: 7_000,
  },
  "a fast target beside many new ones, under a global limit that exceeds the slots": {
    relays: [{ slots: 4 }],
    receivers: [{ key: "a", perTarget: {}, globalConcurrency: 10, loads: [{ count: 80, takesMs: 100, targets: 60 }] }],
    endMs: 7_000,
  },
  "a fast target beside many new ones, under a rate limit that is never reached": {
    relays: [{ slots: 4 }],
    receivers: [{ key: "a", perTarget: {}, rate: 1_000, loads: [{ count: 80, takesMs: 100, targets: 60 }] }],
    endMs: 7_000,
  },
  "a target beside hung ones, after other receivers have taken the free slots": {
    ...oneRelay(
      { key: "a", perTarget: {}, loads: [{ ...hung, targets: 5 }, healthy] },
      ...["b", "c", "d"].map((key) => ({ key, loads: [{ count: 200, at: 1_500, takesMs: 60 }] })),
    ),
    endMs: 8_000,
  },
  "hung targets that have filled their receiver's share, beside a backlog": {
    ...oneRelay(
      { key: "a", perTarget: {}, loads: [{ ...hung, count: 3 }, { ...hung, count: 2, at: 1_459, targets: 2 }] },
      { key: "b", loads: [] },
      { key: "c", batch: { max: 30 }, loads: [{ count: 2 }] },
      { key: "d", loads: [{ count: 60, takesMs: 300 }] },
    ),
    endMs: 7_000,
  },
  "slow receivers beside a fast backlog, without reserved slots": {
    relays: [{ slots: 2 }],
    receivers: [
      { key: "a", loads: [{ count: 600, takesMs: 20 }] },
      { key: "b", loads: [{ count: 30, at: 100, takesMs: 400 }] },
      { key: "c", loads: [{ count: 30, at: 200, takesMs: 400 }] },
    ],
    reservedSlots: 0,
    endMs: 12_000,
  },
  "a target beside a fast backlog, without reserved slots": {
    relays: [{ slots: 2 }],
    receivers: [
      { key: "a", loads: [{ count: 900, takesMs: 20 }] },
      { key: "b", perTarget: {}, loads: [{ count: 5, at: 1_000, everyMs: 1_000, takesMs: 20 }] },
    ],
    reservedSlots: 0,
  },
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
      loads: [{ count: 60, at: 271, takesMs: 300, everyMs: 30, targets: 20 }],
    }],
  },
  "two hung targets under a global limit, with three relays": {
    relays: [{ slots: 10 }, { slots: 10 }, { slots: 10 }],
    receivers: [{ key: "a", perTarget: {}, globalConcurrency: 10, loads: [{ ...hung, targets: 2 }, healthy] }],
  },
  "a target beside one that hangs in eager attempts": {
    ...oneRelay({
      key: "a",
      perTarget: {},
      concurrency: 2,
      eager: true,
      loads: [{ count: 3, everyMs: 100, takesMs: 12_000 }, healthy],
    }),
    firesInRelay: true,
  },
  "two ordering keys beside a slow backlog in the only slot": {
    relays: [{ slots: 1 }],
    receivers: [
      { key: "a", loads: [{ count: 40, takesMs: 300 }] },
      { key: "b", loads: [{ count: 5, at: 4_358, takesMs: 300 }] },
      { key: "c", ordered: true, loads: [{ count: 40, at: 4_846, takesMs: 300, keys: 1 }, { count: 20, keys: 1 }] },
    ],
  },
  "ordering keys whose rows are released behind slow handlers in the only slot": {
    relays: [{ slots: 1 }],
    receivers: [
      {
        key: "a",
        concurrency: 2,
        ordered: true,
        loads: [
          { count: 40, at: 963, takesMs: 40, everyMs: 30, keys: 3, pause: { of: "receiver", at: 2_487, forMs: 3_000 } },
          { count: 3, at: 1_759, takesMs: 300, everyMs: 250 },
        ],
      },
      {
        key: "b",
        globalConcurrency: 2,
        ordered: true,
        loads: [
          { count: 40, at: 312, takesMs: 100, keys: 3, crashes: 1 },
          { count: 40, at: 4_381, takesMs: 300, backToBack: true, keys: 3, defers: { forMs: 500, pauses: true } },
        ],
      },
    ],
    fair: true,
  },
  "the last of many ordering keys beside another receiver in the only slot": {
    relays: [{ slots: 1 }],
    receivers: [
      { key: "a", ordered: true, loads: [{ count: 45, at: 100, takesMs: 100 }, { count: 2, takesMs: 300, keys: 1 }] },
      { key: "b", globalConcurrency: 2, loads: [{ count: 45, at: 100, takesMs: 300 }] },
    ],
  },
  "a second target under a global limit, when one of two relays has one slot": {
    relays: [{ slots: 1 }, { slots: 10 }],
    receivers: [{
      key: "a",
      perTarget: {},
      globalConcurrency: 2,
      loads: [{ count: 1, at: 1_141 }, { count: 25, at: 680, takesMs: 100 }],
    }],
  },
  "a crash suspect with a rate limit that waits for a slow batch": {
    relays: [{ slots: 10 }, { slots: 10 }],
    receivers: [
      {
        key: "a",
        batch: { max: 30, lingerMs: 2_000 },
        concurrency: 2,
        loads: [{ count: 1 }, { count: 1, takesMs: 4_000 }],
      },
      { key: "b", rate: 2, dueMs: 700, loads: [{ count: 15, at: 5_591, crashes: 2 }] },
      {
        key: "c",
        rate: 10,
        loads: [{ count: 1, at: 3_205, defers: { forMs: 3_000, pauses: true }, pause: { of: "lane", forMs: 3_000 } }],
      },
    ],
  },
  "a crash suspect with a rate limit that waits for a hung receiver's backlog": {
    relays: [{ slots: 4 }],
    receivers: [
      { key: "a", concurrency: 1, loads: [{ count: 5, at: 4_000, takesMs: 4_000 }] },
      { key: "b", rate: 10, loads: [{ count: 60, everyMs: 100, crashes: 2 }] },
    ],
  },
  "crash suspects of two targets with a rate limit, beside a hung receiver": {
    relays: [{ slots: 4 }],
    receivers: [
      { key: "a", perTarget: {}, loads: [{ count: 5, at: 5_351, takesMs: 4_000 }] },
      {
        key: "b",
        perTarget: {},
        globalConcurrency: 2,
        rate: 10,
        loads: [{ count: 2, at: 1_875, crashes: 2 }, { count: 1, at: 1_850, takesMs: 300 }],
      },
    ],
  },
  "a crash suspect with a rate limit among the ordering keys of its target": oneRelay({
    key: "c",
    perTarget: {},
    rate: 10,
    ordered: true,
    loads: [
      { count: 20, at: 2_693, takesMs: 4_000, crashes: 2 },
      { count: 20, takesMs: 300, keys: 1 },
      { count: 10, at: 3_914, takesMs: 4_000 },
    ],
  }),
  "a crash suspect whose rate limit another relay uses while it waits": {
    relays: [{ slots: 2 }, { slots: 10 }],
    receivers: [
      {
        key: "a",
        perTarget: {},
        globalConcurrency: 2,
        loads: [
          { count: 20, at: 3_754, takesMs: 300 },
          { count: 3, at: 1_349, takesMs: 300, defers: { forMs: 500, pauses: true } },
          { count: 1, takesMs: 300 },
        ],
      },
      { key: "b", eager: true, loads: [] },
      {
        key: "c",
        batch: { max: 30 },
        perTarget: { rate: 2 },
        rate: 10,
        ordered: true,
        loads: [
          { count: 20, at: 2_693, takesMs: 4_000, crashes: 2, pause: { of: "receiver", at: 4_523, forMs: 1_000 } },
          {
            count: 20,
            at: 1_458,
            takesMs: 300,
            targets: 2,
            keys: 1,
            defers: { forMs: 500, pauses: "target" },
            pause: { of: "target", at: 3_488, forMs: 1_000 },
          },
          { count: 20, at: 3_914, takesMs: 4_000 },
        ],
      },
    ],
  },
  "a crash while a batch lingers, beside a backlog": {
    ...oneRelay(
      { key: "a", globalConcurrency: 4, loads: [{ count: 30, takesMs: 300 }] },
      { key: "b", loads: [{ count: 1, at: 627, crashes: 1 }] },
      { key: "c", batch: { max: 30, lingerMs: 2_000 }, loads: [{ count: 1, at: 49 }] },
    ),
    batchSize: 1,
  },
  "five targets at their global limit, with claims of one row": {
    relays: [{ slots: 10 }, { slots: 10 }, { slots: 1 }],
    receivers: [{
      key: "a",
      perTarget: { globalConcurrency: 2 },
      rate: 10,
      eager: true,
      loads: [{ count: 20, takesMs: 12_000, targets: 5 }],
    }],
    batchSize: 1,
    endMs: 7_000,
  },
  "a deferral while another receiver's slow probe runs": {
    ...oneRelay(
      { key: "a", loads: [{ count: 10, at: 860, everyMs: 30 }, { count: 1, at: 469 }] },
      { key: "b", loads: [{ count: 1, at: 837, defers: { forMs: 500, pauses: true } }] },
      { key: "c", loads: [{ count: 1, at: 736, takesMs: 4_000 }, { count: 1, defers: { forMs: 500, pauses: true } }] },
    ),
    endMs: 7_000,
  },
  "a deferral while a probe's batch lingers": oneRelay(
    { key: "a", batch: { max: 5, lingerMs: 2_000 }, loads: [{ count: 1, defers: { forMs: 500, pauses: true } }] },
    { key: "b", loads: [{ count: 1, at: 4_000, defers: { forMs: 3_000, pauses: true } }] },
  ),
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
  "targets that each need a batch of their own, with a small relay beside larger ones": {
    relays: [{ slots: 2 }, { slots: 4 }, { slots: 10 }],
    receivers: [{
      key: "a",
      batch: { max: 30, lingerMs: 200 },
      perTarget: { concurrency: 1 },
      loads: [{ count: 20, at: 418, takesMs: 300, targets: 20 }, { count: 1 }],
    }],
  },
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
  "a batch whose linger ends after a pause, and before the next poll": oneRelay(
    { key: "a", batch: { max: 5, lingerMs: 2_000 }, dueMs: 700, loads: [{ count: 20, at: 3_133, everyMs: 30 }] },
    {
      key: "b",
      batch: { max: 30, lingerMs: 2_000 },
      perTarget: {},
      rate: 2,
      dueMs: 700,
      loads: [{ count: 3, at: 2_597, pause: { of: "receiver", at: 4_228, forMs: 1_000 } }],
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
    { key: "a", eager: true, globalConcurrency: 1, loads: [{ count: 400, everyMs: 20, takesMs: 85 }] },
  ),
  "an older backlog beside back-to-back eager firing": oneRelay({
    key: "a",
    eager: true,
    globalConcurrency: 1,
    loads: [{ count: 100, at: 100, takesMs: 50, notEager: true }, { count: 150, takesMs: 50, backToBack: true }],
  }),
  "a hung target under a global limit, with two relays": {
    relays: [{ slots: 10 }, { slots: 10 }],
    receivers: [{ key: "a", perTarget: {}, globalConcurrency: 10, loads: [hung, healthy] }],
  },
  "three relays wait for a target's global slot": {
    relays: [{ slots: 4 }, { slots: 1 }, { slots: 4 }],
    receivers: [
      { key: "a", ordered: true, loads: [] },
      { key: "b", perTarget: { globalConcurrency: 1 }, rate: 10, loads: [{ count: 3, takesMs: 4_000 }] },
    ],
    endMs: 7_000,
  },
  "three relays race for each start that a rate limit frees": {
    relays: [{ slots: 10 }, { slots: 10 }, { slots: 4 }],
    receivers: [{
      key: "a",
      perTarget: { globalConcurrency: 10 },
      globalConcurrency: 1,
      rate: 10,
      loads: [{ count: 50, takesMs: 40 }, { count: 3, takesMs: 100 }],
    }],
    endMs: 7_000,
  },
  "three relays wait for a receiver's global slot": {
    relays: [{ slots: 4 }, { slots: 4 }, { slots: 4 }],
    receivers: [{ key: "a", globalConcurrency: 1, loads: [{ count: 3, takesMs: 5_000 }] }],
  },
  "three relays wait for a rate limit": {
    relays: [{ slots: 4 }, { slots: 4 }, { slots: 4 }],
    receivers: [{ key: "a", rate: 1, loads: [{ count: 4 }] }],
  },
  "three relays are idle between two events": {
    relays: [{ slots: 4 }, { slots: 4 }, { slots: 4 }],
    receivers: [{ key: "a", loads: [{ count: 2, everyMs: 3_000 }] }],
  },
  "a busy relay with one slot holds the only global slot of two targets": {
    relays: [{ slots: 1 }, { slots: 4 }],
    receivers: [
      {
        key: "a",
        perTarget: { globalConcurrency: 10 },
        rate: 1000,
        ordered: true,
        loads: [{ count: 7, at: 369, takesMs: 300, keys: 1 }],
      },
      {
        key: "b",
        perTarget: {},
        globalConcurrency: 1,
        dueMs: 700,
        loads: [{ count: 1, at: 110 }, { count: 5, at: 31 }],
      },
    ],
  },
  "a receiver with limits for its targets among four others in one slot": {
    relays: [{ slots: 1 }],
    receivers: [
      { key: "a", concurrency: 2, loads: [{ count: 1, at: 355, takesMs: 300, keys: 1 }] },
      {
        key: "b",
        batch: { max: 30, lingerMs: 200 },
        perTarget: {},
        ordered: true,
        loads: [{ count: 60, at: 866, takesMs: 300, everyMs: 250, defers: { forMs: 500, pauses: "target" } }, {
          count: 20,
          at: 4419,
          takesMs: 40,
          keys: 1,
          defers: { forMs: 500, pauses: false },
          crashes: 2,
        }],
      },
      {
        key: "c",
        perTarget: {},
        globalConcurrency: 4,
        rate: 1000,
        loads: [{ count: 20, at: 1192, takesMs: 40, everyMs: 100 }],
      },
      { key: "d", batch: { max: 5 }, perTarget: {}, loads: [{ count: 1, at: 2771, takesMs: 12000, keys: 3 }] },
      {
        key: "e",
        perTarget: { globalConcurrency: 4 },
        loads: [{ count: 3, at: 2304, takesMs: 4000, keys: 1 }, { count: 3, at: 2967, takesMs: 5, targets: 2 }],
      },
    ],
    batchSize: 10,
    firesInRelay: true,
  },
};

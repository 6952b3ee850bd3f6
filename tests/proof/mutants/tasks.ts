import { type Mutant, mutantsOf } from "./mutant.ts";

const OUTBOX = "tests/core/outbox/virtual_time.test.ts";

/** What lets a backlog of tasks drain, and keeps each delivery from running twice. */
export const taskMutants: readonly Mutant[] = [
  ...mutantsOf("src/passes/deliver_task.ts", OUTBOX, [
    [
      "a task takes only a row that awaits a worker",
      "!isInTaskQueue(row)",
      "!row.leasedUntil",
      "from the worker that runs it",
    ],
    ["a task leaves a row that runs early", " || row.dueAt === row.availableAt", "", "that runs early"],
    ["a task needs no current message", "message.outbox === core.name ||", "false ||", "a backlog drains although"],
    [
      "a task of another outbox needs its claim",
      "message.outbox === core.name ||",
      "true ||",
      "keeps a task from another outbox",
      "tests/core/outbox/several.test.ts",
    ],
    ["a worker records the queue's position", "await recordQueuePosition(", "void (", "has lost every message"],
    ["a task reads its row again after waiting", "= slot ? await", "= false ? await", "waits for a slot takes"],
  ]),
  ...mutantsOf("src/delivery/attempt/queued_task.ts", OUTBOX, [
    ["a task is enqueued less and less often", "msBetween(dueSince, now)", "0", "enqueued again doubles"],
    ["a waiting task's lease is extended", "return forMs > 0 ?", "return false ?", "barely faster"],
    ["a task that the queue has passed is lost", "< position.enqueuedAt", "< 0n", "when a later one is taken"],
    ["the oldest task is a probe", "task.fence.id === probeId", "false", "has lost every message"],
    ["a moving queue gets no probe", "return position ? queue", "return false ? queue", "while it moves"],
    ["a paused task is no probe", "this.#pauses.remainingMs(key, now, target) === 0", "true", "paused target's task"],
    ["every page of tasks is extended", "tasks.length < PAGE_SIZE", "true", "several pages"],
  ]),
];

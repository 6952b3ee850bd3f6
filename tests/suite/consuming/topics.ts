import type { Cases } from "../outbox/given.ts";
import { exactValueCases } from "./exact_values.ts";
import { failureCases } from "./failures.ts";
import { foreignCases } from "./interoperability.ts";
import { operationsCases } from "./operations.ts";
import { onceCases } from "./once.ts";
import { outsideCases } from "./outside.ts";
import { pruningCases } from "./pruning.ts";
import { rankCases } from "./ranks.ts";
import { readingCases } from "./reading.ts";
import { rerunCases } from "./reruns.ts";
import { runningCases } from "./running.ts";

/** Every case of consumers, by topic. */
export const topics: Readonly<Record<string, Cases>> = {
  "deduplication": onceCases,
  "failure handling": failureCases,
  "reruns without an attempt": rerunCases,
  ranks: rankCases,
  "reading messages": readingCases,
  "exact values": exactValueCases,
  "other producers": foreignCases,
  "work outside of the database": outsideCases,
  "inbox operations": operationsCases,
  "pruning without a worker": pruningCases,
  runConsumer: runningCases,
};

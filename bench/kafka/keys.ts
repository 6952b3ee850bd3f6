import { check } from "../harness/benchmark.ts";
import { keyOf } from "../harness/job.ts";

/** The number of ordering keys in every Kafka benchmark. */
export const KEYS = 1000;

/** Verifies that the ids are those of n jobs, each once, and that they ascend within each key. */
export function checkKeyOrder(ids: readonly number[], n: number): void {
  check(ids.length === n, `${ids.length} of ${n} jobs arrived`);
  const latest = new Map<string, number>();
  for (const id of ids) {
    check(id >= 0 && id < n, `job ${id} was never sent`);
    const key = keyOf(id, KEYS);
    const previous = latest.get(key) ?? -1;
    check(id > previous, `job ${id} arrived after job ${previous} of ${key}`);
    latest.set(key, id);
  }
}

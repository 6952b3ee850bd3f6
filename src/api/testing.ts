/**
 * Deliver and assert in tests; `@owed/outbox/testing` has more.
 *
 * @category Testing
 * @module
 */
export { drainOutbox } from "../delivery/drain_outbox.ts";
export { assertFired } from "../testing/assert_fired.ts";

export type { DrainOutboxOptions } from "../delivery/drain_outbox.ts";
export type { AssertFiredOptions } from "../testing/assert_fired.ts";
export type { PartOf } from "../testing/matches.ts";

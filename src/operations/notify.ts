import { coreOf, type Outbox } from "../core.ts";

/**
 * Wakes the relays. Call it after committing your own SQL that makes deliveries due; `fire`, `replayEvents` and
 * `requeueDead` do so automatically. Calls are coalesced by `notifyCoalesce`, never block, and ignore database errors.
 * Does nothing with `wake: "poll"`.
 *
 * @throws {TypeError} if the value is not an outbox
 *
 * @example After an update of your own
 * ```ts
 * import { notifyRelay, type Outbox } from "@owed/outbox";
 *
 * export function hurry(outbox: Outbox) {
 *   // update owed.deliveries set available_at = now() where ...
 *   notifyRelay(outbox);
 * }
 * ```
 */
export function notifyRelay(outbox: Outbox): void {
  coreOf(outbox, "notify the relays").wake();
}

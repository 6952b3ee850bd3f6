/**
 * Measures how long a payload has waited for a release that accepts it. The first rejection adds an entry to the row's
 * attempt history, and later ones add none, so the wait outlasts restarts and also ends under short scheduled passes.
 * Any other failure in between, which shows that some release has decoded the payload, starts it again.
 */
import type { FailureRecord } from "../storage/contract/failures.ts";

/**
 * Returns the milliseconds since the rejection that began the wait, or undefined if none has been recorded.
 *
 * @param history reads the row's attempt history
 * @param nowMs the time of the claim, in milliseconds since 1970
 * @param owedForMs how long the row has been owed, which a requeue or a replay resets
 */
export async function rejectedForMs(
  history: () => Promise<readonly FailureRecord[] | undefined>,
  nowMs: number,
  owedForMs: number,
): Promise<number | undefined> {
  try {
    const last = (await history())?.at(-1);
    const isWaiting = last?.outcome === "deferred" && last.error.name === "PayloadUndecodable";
    return isWaiting ? Math.max(0, Math.min(nowMs - last.at, owedForMs)) : undefined;
  } catch {
    // An outage must neither end the wait nor start it again.
    return 0;
  }
}

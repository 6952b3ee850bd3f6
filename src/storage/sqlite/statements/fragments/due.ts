/** The rules by which claims decide that it is time to run a delivery. */

/** Builds the condition that the row with this alias may run at the time `now`. */
export type DueRule = (row: string, now: string) => string;

/** The usual rule: the row's schedule and retry delay have passed. */
export function isDue(row: string, now: string): string {
  return `${row}.available_at <= ${now}`;
}

/** Also accepts a failed row that only waits for its retry delay. Drains and tests use this to skip the wait. */
export function isDueOrBackingOff(row: string, now: string): string {
  return `(${isDue(row, now)} or (${row}.status = 'failed' and (${row}.due_at is null or ${row}.due_at <= ${now})))`;
}

/** Also accepts a row that is scheduled for later and has not failed. For deliveries that the caller names by id. */
export function isDueOrPending(row: string, now: string): string {
  return `(${isDue(row, now)} or ${row}.status = 'pending')`;
}

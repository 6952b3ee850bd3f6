const MAX_SECONDS = 365 * 86_400;

/**
 * Reads a response's `Retry-After` header: seconds, or any of the three HTTP date forms, always as GMT. A date is
 * relative to the response's `Date` header, if it has one, to tolerate clock skew.
 *
 * @returns the delay in seconds, from 1 second to 1 year; undefined if the header is missing or invalid
 *
 * @example
 * ```ts
 * import { retryAfterSeconds } from "@owed/outbox/webhook";
 *
 * const headers = new Headers({ date: "Sun, 06 Nov 1994 08:49:37 GMT", "retry-after": "Sun Nov  6 08:51:37 1994" });
 * console.log(retryAfterSeconds(headers)); // 120
 * ```
 */
export function retryAfterSeconds(headers: Headers): number | undefined {
  const value = headers.get("retry-after") ?? "";
  const now = parseDate(headers.get("date") ?? "") || Date.now();
  const seconds = /^\d+(\.\d+)?$/.test(value) ? Number(value) : (parseDate(value) - now) / 1000;
  return Number.isNaN(seconds) ? undefined : Math.min(Math.max(seconds, 1), MAX_SECONDS);
}

/** Requires a zone, because `Date.parse` reads a date without one as local time, and accepts text such as "-5". */
function parseDate(text: string): number {
  // The form "Sun Nov  6 08:49:37 1994" is GMT by definition.
  const zoned = text.replace(/:\d\d \d{4}$/, "$& GMT");
  return /:\d\d.*(Z|GMT|UTC|[+-]\d\d:?\d\d)$/.test(zoned) ? Date.parse(zoned) : NaN;
}

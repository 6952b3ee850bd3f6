/**
 * Names the worker that holds a claim, such as `web-1:4242#9f1c2ab0`. The name is stored in each row that it claims.
 */
import { hostname } from "node:os";
import process from "node:process";

/**
 * Returns a unique name for one relay or call: `id` (default: host and pid) plus a nonce. The nonce distinguishes a
 * draining process from its replacement, and stops `releaseUnknown` from releasing the claims of another call in the
 * same process.
 *
 * @param prefix prepended to the default id
 */
export function workerName(id?: string, prefix = ""): string {
  return `${workerId(id, prefix)}#${crypto.randomUUID().slice(0, 8)}`;
}

/** The worker name without its nonce. */
export function workerId(id?: string, prefix = ""): string {
  // Claims are sent as JSON, in which Postgres rejects a NUL or a lone surrogate. Truncating can create the latter.
  return (id ?? `${prefix}${hostName()}:${process.pid}`).slice(0, 200).toWellFormed().replaceAll("\0", "\ufffd");
}

let host: string | undefined;

/** Cached, because every call creates a worker name. */
export function hostName(): string {
  if (host !== undefined) return host;
  try {
    host = hostname();
  } catch {
    host = "host"; // under Deno without --allow-sys=hostname
  }
  return host;
}

/** `bin/owed.js` repeats this number, because a much older Node cannot even load the library. */
const OLDEST_NODE = 26;

/**
 * Package managers only warn of an unsupported Node. It would then fail in the middle of a delivery or, on Node 22, let
 * one receiver see the `AsyncLocalStorage` values of another.
 *
 * @throws {Error} on a Node that is too old
 */
export function requireSupportedNode(): void {
  // Not `process.versions.node`, which Deno, Bun and Cloudflare Workers set to the Node that they imitate.
  const [, major] = /^Node\.js\/(\d+)/.exec(globalThis.navigator?.userAgent) ?? [];
  if (Number(major) < OLDEST_NODE) {
    throw new Error(
      `owed needs Node ${OLDEST_NODE} or later, and this is Node ${major}. Upgrade Node, or run it with Bun or Deno.`,
    );
  }
}

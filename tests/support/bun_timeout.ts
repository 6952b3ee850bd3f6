/** Bun's default limit of five seconds per test would fail tests on a busy machine. Deno and Node have no limit. */
import { createRequire } from "node:module";
import { HANG_LIMIT_MS } from "./wait_for.ts";

// Required, not imported, because Deno type-checks this file and does not know the module.
createRequire(import.meta.url)("bun:test").setDefaultTimeout(2 * HANG_LIMIT_MS);

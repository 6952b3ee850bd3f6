/**
 * Lifts Bun's limit of five seconds per test, which would fail tests on a busy machine. Deno and Node have no limit.
 * Bun ignores a `timeout` in bunfig.toml and resets `setDefaultTimeout` for each file, so this sets it as each file loads.
 * @module
 */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { HANG_LIMIT_MS } from "./wait_for.ts";

interface PluginBuilder {
  onLoad(options: { filter: RegExp }, load: (file: { path: string }) => { contents: string; loader: "ts" }): void;
}

// Required, not imported, because Deno type-checks this file and does not know these modules.
const require = createRequire(import.meta.url);

require("bun").plugin({
  name: "test timeout",
  setup: (builder: PluginBuilder) =>
    builder.onLoad({ filter: /\.test\.ts$/ }, ({ path }) => {
      require("bun:test").setDefaultTimeout(2 * HANG_LIMIT_MS);
      return { contents: readFileSync(path, "utf8"), loader: "ts" };
    }),
});

import assert from "node:assert/strict";
import { type StartOptions, startProcess } from "../../support/processes.ts";

/** Runs a scenario of `unconfigured_app.ts`, and returns what it wrote to stderr. */
export async function printed(scenario: string, { env, ...options }: StartOptions = {}): Promise<readonly string[]> {
  await using app = startProcess(new URL("unconfigured_app.ts", import.meta.url), {
    args: [scenario],
    env: { NODE_ENV: "production", OWED_LOG: "", ...env },
    ...options,
  });
  assert.equal((await app.exited).code, 0, app.stderr.join("\n"));
  return app.stderr;
}

import assert from "node:assert/strict";
import { it } from "node:test";
import { installCommand } from "../../../src/util/install_command.ts";

it("the install command suits the runtime, and under Node the package manager that started it", () => {
  const cases: [runtime: string, userAgent: string | undefined, expected: string][] = [
    ["deno", "npm/11.0.0 node/v26.0.0", "deno add npm:postgres@4"],
    ["bun", undefined, "bun add postgres@4"],
    ["node", undefined, "npm install postgres@4"],
    ["node", "npm/11.0.0 node/v26.0.0", "npm install postgres@4"],
    ["node", "pnpm/12.0.0 npm/? node/v26.0.0", "pnpm add postgres@4"],
    ["node", "yarn/4.19.0 npm/? node/v26.0.0", "yarn add postgres@4"],
    ["node", "bun/1.5.0 npm/? node/v26.0.0", "bun add postgres@4"],
  ];
  for (const [runtime, npm_config_user_agent, expected] of cases) {
    const host = { versions: { node: "26.0.0", [runtime]: "1.0.0" }, env: { npm_config_user_agent } };
    assert.equal(installCommand("postgres@4", host), expected);
  }
});

import { createRequire } from "node:module";
import { it } from "node:test";
import { cancelTimer, startTimer } from "../../../src/util/shared_timer.ts";
import { withinHangLimit } from "../../support/wait_for.ts";

// Required, not imported, because Deno type-checks this file and does not know the module.
const { jest } = createRequire(import.meta.url)("bun:test");

it("a timeout expires although an earlier test used Bun's fake timers", async () => {
  jest.useFakeTimers();
  cancelTimer(startTimer(0, () => {}));
  jest.useRealTimers();
  await withinHangLimit(new Promise<void>((resolve) => startTimer(1, resolve)));
});

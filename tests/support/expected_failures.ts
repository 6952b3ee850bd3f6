/**
 * Hides the handlers' errors that the library prints in a test, since this suite causes them on purpose. Set `OWED_LOG`
 * to see them. `OWED_LOG=off` would hide them too, but child processes would inherit it.
 * @module
 */
import { readVariable } from "../../src/util/environment.ts";

for (const level of readVariable("OWED_LOG") ? [] : ["warn", "error"] as const) {
  const print = console[level];
  console[level] = (...args: unknown[]): void => {
    if (typeof args[0] !== "string" || !args[0].includes("If the test expects this")) print(...args);
  };
}

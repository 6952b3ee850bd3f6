/**
 * Finds a SQLite file that the application has opened with another driver than libSQL. The system's locks belong to the
 * process, so two copies of SQLite in it do not see each other's, and can lose committed rows.
 */
import { fstatSync, readdirSync, statSync } from "node:fs";
import { createRequire } from "node:module";
import { mayRead } from "../util/environment.ts";

/** Whether this process has the file open, although libSQL is not loaded. False on Windows, whose locks are safe. */
export function isOpenInOtherDriver(path: string): boolean {
  if (!mayRead("/dev/fd")) return false;
  const loaded = Object.keys(createRequire(path).cache);
  if (loaded.some((file) => /libsql.*\.node$/.test(file))) return false;
  const file = attempt(() => statSync(path));
  const descriptors = attempt(() => readdirSync("/dev/fd")) ?? [];
  return file !== undefined && descriptors.some((descriptor) => {
    // Deno's `fstatSync` knows only the descriptors that `node:fs` has opened.
    const open = attempt(() => fstatSync(Number(descriptor))) ?? attempt(() => statSync(`/dev/fd/${descriptor}`));
    return open?.ino === file.ino && open.dev === file.dev;
  });
}

function attempt<R>(read: () => R): R | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

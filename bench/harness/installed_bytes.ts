import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";

/** Adds up the files in an application's node_modules. Unlike disk usage, this is the same on every file system. */
export function installedBytes(application: string): number {
  return readdirSync(join(application, "node_modules"), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .reduce((sum, { parentPath, name }) => sum + statSync(join(parentPath, name)).size, 0);
}

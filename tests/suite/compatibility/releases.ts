import { readFileSync } from "node:fs";

/** The releases whose databases are recorded. */
export const releases = ["0.1.0", "0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0", "0.8.0", "0.9.0"] as const;
export type Release = typeof releases[number];

/** The release whose documented programs keep working, and whose processes can run beside the current code. */
export const BASELINE = { release: "0.9.0", commit: "e3d46f8c" } as const;

/** Whether `release` is `first` or a later one. */
export function isSince(release: Release, first: Release): boolean {
  return releases.indexOf(release) >= releases.indexOf(first);
}

export function recordingUrl(release: Release, name: string): URL {
  return new URL(`released/${release}/${name}`, import.meta.url);
}

export function readRecording(release: Release, name: string): string {
  return readFileSync(recordingUrl(release, name), "utf8");
}

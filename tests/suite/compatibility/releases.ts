import { readFileSync } from "node:fs";

export const releases = ["0.1.0", "0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0", "0.8.0"] as const;
export type Release = typeof releases[number];

export const commits: Readonly<Record<Release, string>> = {
  "0.1.0": "09c4e88",
  "0.2.0": "4fb92ca",
  "0.3.0": "926c299",
  "0.4.0": "75b8624",
  "0.5.0": "307f9c5",
  "0.6.0": "2a3d9f72",
  "0.7.0": "aed08ca1",
  "0.8.0": "5858ec28",
};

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

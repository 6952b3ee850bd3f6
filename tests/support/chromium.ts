import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import { env } from "node:process";
import type { Browser } from "playwright-core";
import { installPackage } from "./debian.ts";

const FLAGS = [
  "--disable-gpu",
  "--disable-quic",
  "--no-first-run",
  "--disable-background-networking",
  "--disable-component-update",
  "--disable-sync",
  // Stops the background requests that the other flags miss.
  "--no-proxy-server",
  "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
];

/** Returns the path of Chromium. Installs Debian's if none is found. */
export function installChromium(): string {
  const onPath = env.PATH?.split(delimiter).map((folder) => join(folder, "chromium")).find((path) => existsSync(path));
  const program = env.OWED_TEST_CHROMIUM ?? onPath ?? "/usr/bin/chromium";
  installPackage({ name: "Chromium", aptPackage: "chromium", program }, "set OWED_TEST_CHROMIUM to its path");
  return program;
}

/** Starts a headless browser that reaches only loopback. */
export async function launchChromium(): Promise<Browser> {
  // Loaded late, because the test runner imports this module for every suite.
  const { chromium } = await import("playwright-core");
  return await chromium.launch({ executablePath: installChromium(), args: FLAGS });
}

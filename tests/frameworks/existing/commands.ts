/**
 * Runs an installed application's programs as its developers would.
 * @module
 */
import assert from "node:assert/strict";
import { env } from "../../install/project.ts";
import { freePort } from "../../support/free_port.ts";
import { withinHangLimit } from "../../support/wait_for.ts";
import { RELAY_READY, type Runtime, type StartedProcess, startExecutable, whenReady } from "../../support/processes.ts";
import type { Server } from "../server.ts";
import { commands } from "./guide.ts";

export const OWED = "node_modules/@owed/outbox/bin/owed.js";

/** Where a program runs. */
export interface Project {
  readonly cwd: string;
  readonly runtime: Runtime;
}

export function start({ cwd, runtime }: Project, args: string[], variables?: Record<string, string>): StartedProcess {
  const flags = runtime === "deno" ? ["run", "-A"] : [];
  // An inherited DATABASE_URL would override the project's .env.
  return startExecutable("env", {
    cwd,
    args: ["-u", "DATABASE_URL", runtime, ...flags, ...args],
    env: { ...env, ...variables },
  });
}

/** Waits for a process to exit with code 0, and returns its standard output. */
export async function outputOf(started: StartedProcess): Promise<string> {
  await using child = started;
  child.endInput();
  assert.equal((await withinHangLimit(child.exited)).code, 0, [...child.stdout, ...child.stderr].join("\n"));
  return child.stdout.join("\n");
}

export function migrate(project: Project, args: string[] = commands("2. Create the tables")[0]!): Promise<string> {
  return outputOf(start(project, [OWED, ...args]));
}

export function startRelay(
  project: Project,
  args: string[] = commands("4. Run the relay")[0]!,
): Promise<StartedProcess> {
  return whenReady(start(project, [OWED, ...args], { OWED_LOG: "info" }), RELAY_READY);
}

/** Starts a script that listens on `PORT`, and then prints its address. */
export async function serve(project: Project, script: string): Promise<Server> {
  const PORT = String(await freePort());
  const url = `http://127.0.0.1:${PORT}`;
  const server = start(project, ["--env-file=.env", script], { HOST: "127.0.0.1", PORT });
  return Object.assign(await whenReady(server, url), { url });
}

export function drizzleKit(cwd: string, ...args: string[]): Promise<string> {
  return outputOf(start({ cwd, runtime: "node" }, ["node_modules/drizzle-kit/bin.cjs", ...args]));
}

export function checkTypes(cwd: string): Promise<string> {
  return outputOf(start({ cwd, runtime: "node" }, ["node_modules/typescript/bin/tsc", "--noEmit"]));
}

export async function post(url: string, body: object, expectedStatus: number): Promise<void> {
  const headers = { "content-type": "application/json", origin: new URL(url).origin };
  const response = await fetch(url, { method: "POST", headers, body: JSON.stringify(body) });
  assert.equal(response.status, expectedStatus, await response.text());
}

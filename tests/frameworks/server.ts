import assert from "node:assert/strict";
import { env } from "../install/project.ts";
import { freePort } from "../support/free_port.ts";
import { type StartedProcess, startExecutable } from "../support/processes.ts";

const token = crypto.randomUUID();

/** The `outbox.ts` that the guide's servers import. */
export const OUTBOX_MODULE = `
import { DatabaseSync } from "node:sqlite";
import { createOutbox } from "@owed/outbox";
import { sqliteStorage } from "@owed/outbox/sqlite";
export const outbox = createOutbox({ storage: sqliteStorage(() => new DatabaseSync(":memory:")), receivers: [] });`;

export type Server = StartedProcess & { readonly url: string };

/** Starts a Node script that listens on `PORT` and then prints "listening". */
export async function startServer(
  cwd: string,
  script: string,
  variables: Record<string, string> = {},
): Promise<Server> {
  const PORT = String(await freePort());
  const server = startExecutable("node", {
    cwd,
    args: [script],
    env: { ...env, ...variables, PORT, OWED_DASHBOARD_TOKEN: token },
  });
  await server.line("listening").catch(async (error) => {
    await server[Symbol.asyncDispose]();
    throw error;
  });
  return Object.assign(server, { url: `http://127.0.0.1:${PORT}` });
}

export function signIn(url: string): Promise<Response> {
  const headers = { origin: new URL(url).origin };
  return fetch(`${url}?page=sign-in`, {
    method: "POST",
    headers,
    body: new URLSearchParams({ token }),
    redirect: "manual",
  });
}

export async function assertDashboardWorks(url: string): Promise<void> {
  const response = await signIn(url);
  assert.equal(response.status, 303, await response.text());
  const page = await fetch(url, { headers: { cookie: response.headers.get("set-cookie")!.split(";")[0]! } });
  assert.equal(page.status, 200, await page.text());
}

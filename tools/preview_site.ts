/**
 * Serves the site that `deno task docs` built.
 * @module
 */
import { env } from "node:process";
import { serveStatic } from "@hono/node-server/serve-static";
import { Hono } from "hono";
import { serveApp } from "../src/http/serve.ts";

/** Serves a folder on loopback under a base path, which ends with a slash. */
export function serveSite(root: string, base: string, port: number): ReturnType<typeof serveApp> {
  const files = serveStatic({ root, rewriteRequestPath: (path) => path.slice(base.length - 1) });
  return serveApp(new Hono().use(`${base}*`, files), "127.0.0.1", port);
}

if (import.meta.main) {
  const base = new URL(env.SITE_URL ?? "", "http://localhost").pathname.replace(/\/?$/, "/");
  const { url } = await serveSite("_site", base, Number(env.PORT ?? 4173));
  console.log(`The site is at ${url}${base}`);
  // The server does not keep the process alive by itself.
  setInterval(() => {}, 60_000);
}

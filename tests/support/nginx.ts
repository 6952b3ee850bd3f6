/** Runs Debian's nginx as a reverse proxy that throttles. */
import assert from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { temporaryFile } from "./databases.ts";
import { installPackage } from "./debian.ts";
import { freePort } from "./free_port.ts";
import { startExecutable } from "./processes.ts";
import { waitFor } from "./wait_for.ts";

const PROGRAM = "/usr/sbin/nginx";

/** A line of the access log. */
export interface LoggedRequest {
  readonly status: number;
  readonly webhookId: string;
}

export interface Nginx extends AsyncDisposable {
  readonly url: string;
  /** The requests that have ended. */
  requests(): LoggedRequest[];
}

/** Starts nginx on loopback, in front of the origin `upstream`. `limits` are directives for its `http` block. */
export async function startNginx(upstream: string, limits: string): Promise<Nginx> {
  installPackage({ name: "nginx", aptPackage: "nginx", program: PROGRAM });
  await using starting = new AsyncDisposableStack();
  const { path } = starting.use(temporaryFile("nginx.conf"));
  const folder = dirname(path);
  const address = `127.0.0.1:${await freePort()}`;
  writeFileSync(
    path,
    `daemon off;
    master_process off; # a worker would outlive its killed master
    pid nginx.pid;
    error_log stderr crit;
    events {}
    http {
      # Only root may write to the default folders.
      ${["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((kind) => `${kind}_temp_path ${kind};`).join(" ")}
      log_format json escape=json '{"status":$status,"webhookId":"$http_webhook_id"}';
      access_log access.log json;
      ${limits}
      server {
        listen ${address};
        location / { proxy_pass ${upstream}; }
      }
    }`,
  );
  const nginx = starting.use(startExecutable(PROGRAM, { args: ["-p", folder, "-c", path] }));
  // It writes this file once it listens.
  await waitFor(() => {
    assert.doesNotMatch(nginx.stderr.join("\n"), /\[emerg\]/);
    return existsSync(join(folder, "nginx.pid"));
  }, { what: "nginx to listen" });
  const cleanup = starting.move();
  return {
    url: `http://${address}`,
    requests: () =>
      readFileSync(join(folder, "access.log"), "utf8").split("\n").slice(0, -1).map((line) => JSON.parse(line)),
    [Symbol.asyncDispose]: () => cleanup.disposeAsync(),
  };
}

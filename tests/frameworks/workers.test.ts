import assert from "node:assert/strict";
import { it } from "node:test";
import { createOutbox, event, fire, receiver } from "../../mod.ts";
import { postgresStorage } from "../../src/storage/postgres/mod.ts";
import { env } from "../install/project.ts";
import { freePort } from "../support/free_port.ts";
import { startExecutable } from "../support/processes.ts";
import { guideFiles, installApplication } from "./application.ts";
import type { Server } from "./server.ts";
import { placeOrder, shopDatabase } from "./shop.ts";

const OFFLINE = {
  WRANGLER_SEND_METRICS: "false",
  WRANGLER_SEND_ERROR_REPORTS: "false",
  // The banner checks for updates.
  WRANGLER_HIDE_BANNER: "true",
  WRANGLER_NO_SKILLS_UPDATE_PROMPTS: "true",
  CLOUDFLARE_CF_FETCH_ENABLED: "false",
};

const JOINING = `
import { createOutbox, deliverPending, event, fire, receiver } from "@owed/outbox";
import { postgresStorage } from "@owed/outbox/postgres";
import postgres from "postgres";
const Placed = event("orders.placed");
const book = receiver(Placed, "book", async (item, ctx) => {
  await (await ctx.transaction()).client.unsafe("insert into orders values ($1)", [item]);
});
export default {
  async fetch(_request, env) {
    const sql = postgres(env.DATABASE_URL, { max: 3 });
    await using outbox = createOutbox({ storage: postgresStorage(sql), receivers: [book] });
    await outbox.joining((join) => sql.begin((trx) => fire(join(trx), Placed("tea"))));
    return Response.json(await deliverPending(outbox));
  },
};`;

const TIMEOUTS = `
import { sharedTimers } from "./node_modules/@owed/outbox/src/util/shared_timer.ts";
import { completesWithin } from "./node_modules/@owed/outbox/src/util/timeout.ts";
export default {
  fetch: async ({ url }) => Response.json(await completesWithin(scheduler.wait(url.endsWith("/hung") ? 20_000 : 0), 1000, sharedTimers)),
};`;

const cwd = await installApplication(["wrangler@4.173.1", "postgres@4"], {
  ...guideFiles("Cloudflare Workers"),
  "wrangler.json": JSON.stringify({
    name: "shop",
    compatibility_date: "2026-01-01",
    compatibility_flags: ["nodejs_compat"],
    triggers: { crons: ["* * * * *"] },
  }),
  "joining.ts": JOINING,
  "timeouts.ts": TIMEOUTS,
});

async function withWorker(script: string, databaseUrl: string, work: (server: Server) => Promise<void>) {
  const port = String(await freePort());
  const server = startExecutable("node_modules/.bin/wrangler", {
    cwd,
    args: ["dev", script, "--local", "--ip=127.0.0.1", `--port=${port}`, `--var=DATABASE_URL:${databaseUrl}`],
    env: { ...env, ...OFFLINE, XDG_CONFIG_HOME: cwd },
  });
  try {
    await server.line("Ready on");
    await work({ ...server, url: `http://127.0.0.1:${port}` });
    assert.doesNotMatch(server.stderr.join("\n"), /ERROR|different request/);
  } finally {
    // SIGKILL would leave workerd running.
    server.kill("SIGTERM");
    await server.exited;
  }
}

it("a Worker delivers eagerly after concurrent requests, and the rest from its cron trigger", async () => {
  await using database = await shopDatabase(cwd);
  await withWorker("worker.ts", database.url, async (server) => {
    await placeOrder(server.url, "tea");
    await Promise.all(["jam", "rice", "salt"].map((item) => placeOrder(server.url, item)));
    await database.delivered(4);
    await server.line("Receipt for tea");

    const Placed = event<{ item: string }>("orders.placed");
    const receivers = [receiver(Placed, "receipt", () => {})];
    await using outbox = createOutbox({ storage: postgresStorage(database.sql), receivers });
    await outbox.transaction((tx) => fire(tx, Placed({ item: "milk" })));
    assert.equal(await (await fetch(`${server.url}/cdn-cgi/local/scheduled`)).text(), "ok");
    await database.delivered(5);
    await server.line("Receipt for milk");
  });
});

it("a Worker joins a postgres.js transaction, and acknowledges in another", async () => {
  await using database = await shopDatabase(cwd);
  await withWorker("joining.ts", database.url, async ({ url }) => {
    for (const _ of [1, 2]) assert.equal(await (await fetch(url)).text(), '{"succeeded":1}');
  });
  assert.equal((await database.sql`select item from orders`.values()).join(), "tea,tea");
});

it("a Worker's database timeouts expire after an earlier request has ended", async () => {
  await withWorker("timeouts.ts", "unused", async ({ url }) => {
    assert.equal(await (await fetch(url)).text(), "true");
    assert.equal(await (await fetch(`${url}/hung`)).text(), "false");
  });
});

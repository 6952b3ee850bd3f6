import assert from "node:assert/strict";
import { it } from "node:test";
import { env, root } from "../install/project.ts";
import { freePort } from "../support/free_port.ts";
import { startExecutable } from "../support/processes.ts";
import { installApplication } from "./application.ts";
import type { Server } from "./server.ts";
import { assertRecipeWorks, recipeFiles, startMailService } from "./serverless.ts";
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

const JOINED_EAGER = `
import { createOutbox, event, fire, joinTransaction, receiver } from "@owed/outbox";
import { postgresStorage } from "@owed/outbox/postgres";
import postgres from "postgres";
const Placed = event("orders.placed");
export default {
  async fetch(request, env, ctx) {
    const { item } = await request.json();
    const sql = postgres(env.DATABASE_URL, { max: 3 });
    const send = async (body) => void await fetch(env.MAIL_URL, { method: "POST", body });
    const outbox = createOutbox({
      storage: postgresStorage(sql),
      receivers: [receiver(Placed, "receipt", send, { eager: true })],
      settings: { afterCommit: (work) => ctx.waitUntil(work) },
    });
    await sql.begin((trx) => fire(joinTransaction(outbox, trx), Placed(item)));
    return new Response(null, { status: 201 });
  },
};`;

const TIMEOUTS = `
import { sharedTimers } from "${root}src/util/shared_timer.ts";
import { completesWithin } from "${root}src/util/timeout.ts";
export default {
  fetch: async ({ url }) => Response.json(await completesWithin(scheduler.wait(url.endsWith("/hung") ? 20_000 : 0), 1000, sharedTimers)),
};`;

const recipe = recipeFiles("Cloudflare Workers");
const cwd = await installApplication(["wrangler@4.173.1", "postgres@4"], {
  ...recipeFiles("The application"),
  ...recipe,
  "joining.ts": JOINING,
  "joined_eager.ts": JOINED_EAGER,
  "timeouts.ts": TIMEOUTS,
});

async function withWorker(script: string, variables: Record<string, string>, work: (server: Server) => Promise<void>) {
  const port = String(await freePort());
  const flags = Object.entries(variables).map(([name, value]) => `--var=${name}:${value}`);
  const server = startExecutable("node_modules/.bin/wrangler", {
    cwd,
    args: ["dev", script, "--local", "--ip=127.0.0.1", `--port=${port}`, ...flags],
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

it("a Worker responds before its eager deliveries end, and delivers and prunes from its cron triggers", async () => {
  await using database = await shopDatabase(cwd);
  await using mail = await startMailService();
  const [deliver, prune] = JSON.parse(recipe["wrangler.json"]!).triggers.crons;
  await withWorker("worker.ts", { DATABASE_URL: database.url, MAIL_URL: mail.url }, async ({ url }) => {
    const trigger = (cron: string) => `${url}/cdn-cgi/local/scheduled?${new URLSearchParams({ cron })}`;
    await assertRecipeWorks(database, mail, { shop: url, deliver: trigger(deliver), prune: trigger(prune) });
  });
});

it("a Worker joins a postgres.js transaction, and acknowledges in another", async () => {
  await using database = await shopDatabase(cwd);
  await withWorker("joining.ts", { DATABASE_URL: database.url }, async ({ url }) => {
    for (const _ of [1, 2]) assert.equal(await (await fetch(url)).text(), '{"succeeded":1}');
  });
  assert.equal((await database.sql`select item from orders`.values()).join(), "tea,tea");
});

it("afterCommit keeps a Worker alive for the eager deliveries of a joined transaction", async () => {
  await using database = await shopDatabase(cwd);
  await using mail = await startMailService();
  await withWorker("joined_eager.ts", { DATABASE_URL: database.url, MAIL_URL: mail.url }, async ({ url }) => {
    await Promise.all(["jam", "tea"].map((item) => placeOrder(url, item)));
    assert.deepEqual(await mail.received(2), ["jam", "tea"]);
    mail.release();
    await database.delivered(2);
  });
});

it("a Worker's database timeouts expire after an earlier request has ended", async () => {
  await withWorker("timeouts.ts", {}, async ({ url }) => {
    assert.equal(await (await fetch(url)).text(), "true");
    assert.equal(await (await fetch(`${url}/hung`)).text(), "false");
  });
});

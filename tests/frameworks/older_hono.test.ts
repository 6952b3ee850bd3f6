/** Bun and Deno install owed without a warning beside a Hono that is too old for the relay's server. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { run } from "../install/project.ts";
import { installApplication } from "./application.ts";

const OUTBOX = `
  import { createOutbox } from "@owed/outbox";
  export default (storage) => createOutbox({ storage, receivers: [] });`;

// npm itself refuses that version without this flag.
const app = await installApplication(["hono@4.5.8", "@logtape/logtape", "@libsql/client", "--legacy-peer-deps"], {
  "outbox.js": OUTBOX,
});

it("a relay beside a Hono before 4.7 says to upgrade it", async () => {
  const owed = (...args: string[]) =>
    run(app, "env", "DATABASE_URL=file:owed.db", "bun", "run", "--bun", "owed", ...args);
  await owed("migrate", "./outbox.js");
  await assert.rejects(
    owed("run", "./outbox.js", "--port", "0"),
    /Hono's server does not load; upgrade the application's Hono to 4\.7 or later/,
  );
});

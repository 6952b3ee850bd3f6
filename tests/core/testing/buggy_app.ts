/** An application's test whose handlers have a bug. `SCENARIO` chooses how it opens its outbox. */
import assert from "node:assert/strict";
import { env } from "node:process";
import { it } from "node:test";
import { createClient } from "@libsql/client";
import { consumer, createOutbox, event, fire, handle, receiveMessage, receiver } from "../../../mod.ts";
import { drainOutbox } from "../../../src/passes/drain_outbox.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { resetOutbox, testOutbox } from "../../../src/testing/mod.ts";

const SignedUp = event<{ email: string }>("user.signed_up", { private: ["email"] });

function greet({ email }: { email: string }, { attempt }: { attempt: number }): never {
  throw new RangeError(`No mailbox ${email} on try ${attempt}`);
}

function openApplication() {
  const options = {
    storage: libsqlStorage(createClient({ url: ":memory:" })),
    receivers: [receiver(SignedUp, "mail", greet), receiver(SignedUp, "cache", greet, { mode: "on-commit" })],
    settings: env.SCENARIO === "on purpose" ? { logErrorDetails: false } : {},
  };
  const outbox = env.SCENARIO === "createOutbox" ? createOutbox(options) : testOutbox(options);
  return { outbox, crm: consumer("crm", { outbox, handlers: { users: handle(SignedUp, greet) } }) };
}

const shared = env.SCENARIO === "resetOutbox" ? openApplication() : undefined;

for (const title of ["first", "second"]) {
  it(title, { timeout: 600_000 }, async () => {
    const { outbox, crm } = shared ?? openApplication();
    await using _cleanup = shared ? { [Symbol.asyncDispose]: () => resetOutbox(outbox) } : outbox;
    const payload = { email: "ann@example.com" };
    await outbox.transaction((tx) => fire(tx, SignedUp(payload)));
    assert.deepEqual(await drainOutbox(outbox), { failed: 19, dead: 1 });
    const body = new TextEncoder().encode(JSON.stringify({ event_id: "1", version: 1, payload }));
    assert.equal(await receiveMessage(crm, { topic: "users", id: null, key: null, headers: {}, body }), "parked");
  });
}

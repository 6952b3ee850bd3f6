import assert from "node:assert/strict";
import { it } from "node:test";
import { format, inspect } from "node:util";
import { createClient } from "@libsql/client";
import { attributed, consumer, event, fire, handle, publish, receiveMessage, receiver } from "../../../mod.ts";
import { drainOutbox } from "../../../src/passes/drain_outbox.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { inProcessBroker, testOutbox } from "../../../src/testing/mod.ts";

const [KEY, ACTOR] = ["buyer@example.com", "clerk@example.com"];

interface Context {
  key?: string | undefined;
  actor?: string | undefined;
}

/** One context of each kind, by default for an event with a key and an actor. */
async function collectContexts({ key, actor }: Context = { key: KEY, actor: ACTOR }): Promise<Record<string, Context>> {
  const Joined = event<{ email: string }>("users.joined", { ...key && { key: () => key }, private: ["email"] });
  const contexts: Record<string, Context> = {};
  const keep = (kind: string) => (_: unknown, ctx: object): string[] => {
    contexts[kind] = ctx;
    return [];
  };
  await using cleanup = new AsyncDisposableStack();
  const client = cleanup.adopt(createClient({ url: ":memory:" }), (client) => client.close());
  const broker = inProcessBroker();
  const outbox = cleanup.use(testOutbox({
    storage: libsqlStorage(client),
    receivers: [
      ...(["durable", "inline", "on-commit"] as const).map((mode) => receiver(Joined, mode, keep(mode), { mode })),
      receiver(Joined, "targets", () => {}, { targets: keep("targets") }),
      receiver(Joined, "batch", (_, batch) => void Object.assign(contexts, { batch, item: batch.deliveries[0] }), {
        batch: {},
      }),
      publish(broker, Joined),
    ],
    aroundDelivery(ctx, next): Promise<void> {
      contexts.middleware = ctx;
      return next();
    },
  }));
  await attributed(actor ? { actor } : {}, () => outbox.transaction((tx) => fire(tx, Joined({ email: KEY }))));
  await drainOutbox(outbox);
  const handlers = { "users.joined": handle(Joined, keep("consumer")) };
  await receiveMessage(consumer("billing", { outbox, handlers }), broker.published[0]!);
  assert.equal(Object.keys(contexts).length, 8);
  return contexts;
}

/** `Deno.inspect` and `Bun.inspect` format as their consoles do. */
const runtime = Reflect.get(globalThis, "Deno") ?? Reflect.get(globalThis, "Bun") ?? { inspect };

it("a logged context shows its identifiers, but not its key or actor", async () => {
  for (const [kind, ctx] of Object.entries(await collectContexts())) {
    const lines = [
      JSON.stringify({ ctx }),
      inspect({ ctx }, { depth: null }),
      inspect(ctx, { customInspect: false }),
      runtime.inspect({ ctx }),
    ];
    for (const line of lines) {
      assert.match(line, /receiverKey|messageId/, kind);
      assert.doesNotMatch(line, /@example/, kind);
    }
    assert.doesNotMatch(format("%o", ctx), /@example/, kind);
  }
});

it("a context, its copy, its proxy and an object that inherits from it have the key and actor", async () => {
  const { batch: _, ...contexts } = await collectContexts();
  for (const [kind, ctx] of Object.entries(contexts)) {
    const serializedCopy = JSON.parse(JSON.stringify({ ...ctx }));
    for (const { key, actor } of [ctx, { ...ctx }, serializedCopy, new Proxy(ctx, {}), Object.create(ctx)]) {
      assert.deepEqual([key, actor], [KEY, kind === "consumer" ? undefined : ACTOR], kind);
    }
  }
});

it("assigning an actor changes only the object that it is assigned to", async () => {
  const ctx = (await collectContexts()).durable!;
  const derived = Object.assign(Object.create(ctx), { actor: "system" });
  assert.deepEqual([derived.key, derived.actor, ctx.actor], [KEY, "system", ACTOR]);
  ctx.actor = "admin";
  assert.equal({ ...ctx }.actor, "admin");
});

for (const fields of [{ key: KEY }, { actor: ACTOR }, {}] as Context[]) {
  it(`a context with ${Object.keys(fields)[0] ?? "neither key nor actor"} hides only a field that has a value`, async () => {
    const { batch: _, consumer: _consumer, ...contexts } = await collectContexts(fields);
    for (const [kind, ctx] of Object.entries(contexts)) {
      assert.doesNotMatch(inspect(ctx, { depth: null }) + JSON.stringify(ctx), /@example/, kind);
      for (const name of ["key", "actor"] as const) {
        const { get, enumerable } = Object.getOwnPropertyDescriptor(ctx, name)!;
        assert.deepEqual([ctx[name], get !== undefined, enumerable], [fields[name], name in fields, true], kind);
      }
    }
  });
}

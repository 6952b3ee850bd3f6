import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createClient } from "@libsql/client";
import * as v from "valibot";
import { z } from "zod";
import {
  backfill,
  createOutbox,
  deliverPending,
  event,
  fire,
  fireAll,
  type Outbox,
  publish,
  receiver,
  replayEvents,
  type StandardSchema,
  suppressed,
} from "../../../mod.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { drainOutbox, inProcessBroker, testOutbox } from "../../../src/testing/mod.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const user = z.object({ id: z.int() });
const Created = event("user.created", { schema: user });
const row = { id: 1, hash: "secret" };
const CLEAN = '{"id":1}';
const format = "cloudevents-binary";

const memory = () => createClient({ url: ":memory:" });
const storedIn = async ({ storage }: Outbox) => (await backendOf(storage).findEvents({})).map(({ payload }) => payload);
const sentTo = ({ published }: ReturnType<typeof inProcessBroker>) =>
  published.map(({ body }) => new TextDecoder().decode(body));

const cloned = (schema: z.ZodType) => z.preprocess((value) => structuredClone(value), schema);

async function fireWith(schema: StandardSchema, payload: unknown): Promise<string[]> {
  const Changed = event("user.changed", { schema });
  await using outbox = testOutbox({ client: memory(), receivers: [], events: [Changed] });
  await outbox.transaction((tx) => fire(tx, Changed(payload as never)));
  return await storedIn(outbox);
}

describe("a value that is not JSON, in a field that one member of a union declares", () => {
  const [date, text] = [new Date(0), z.iso.datetime()];
  const either = (fields: z.ZodRawShape) => z.union([user.extend(fields), user]);
  class Price {
    toJSON() {
      return { cents: 5 };
    }
  }
  const REFUSED: Record<string, [StandardSchema, object, string]> = {
    "a Date": [either({ due: z.iso.date() }), { due: date }, "due must be JSON, got a Date"],
    "NaN": [either({ n: z.int().min(5) }), { n: NaN }, "n must be a finite number, got NaN"],
    "a URL in a loose object": [
      z.union([user.extend({ site: z.url() }).loose(), user]),
      { site: new URL("https://example.com") },
      "site must",
    ],
    "bytes that a member names after a loose one has failed": [
      z.union([z.looseObject({ guest: text }), user.extend({ file: z.base64() }), user]),
      { file: new Uint8Array(1) },
      "file must",
    ],
    "NaN that the second of two loose members names": [
      z.union([z.looseObject({ guest: text }), user.extend({ n: z.int().min(5) }).loose(), user]),
      { n: NaN },
      "n must",
    ],
    "an instance whose JSON is an object, in a shallow copy": [
      z.preprocess((value: object) => ({ ...value }), either({ price: z.object({ cents: z.int() }) })),
      { price: new Price() },
      "price must",
    ],
    "a nested value": [either({ plan: z.object({ due: text }) }), { plan: { at: date, due: date } }, "plan.due must"],
    "an element": [either({ days: z.array(text) }), { days: [date] }, "days[0] must"],
    "a bigint in Valibot": [
      v.union([v.object({ id: v.number(), n: v.number() }), v.object({ id: v.number() })]),
      { n: 1n },
      "n must be JSON, got a bigint",
    ],
    "a copied bigint": [cloned(either({ n: z.int() })), { n: 1n }, "n must"],
    "a URL and a bigint in a shallow copy": [
      z.preprocess((value: object) => ({ ...value }), either({ site: z.url(), cents: z.int().min(100) })),
      { site: new URL("https://example.com"), cents: 500n },
      "cents must",
    ],
    "a copied day and bigint": [cloned(either({ due: z.iso.date(), n: z.int() })), { due: date, n: 5n }, "n must"],
    "a copied Set": [cloned(either({ tags: z.array(z.string()).min(1) })), { tags: new Set(["a"]) }, "tags must"],
    "a copied day": [cloned(either({ due: z.iso.date() })), { due: date }, "due must"],
    "two copied dates": [cloned(either({ from: text, to: text })), { from: date, to: date, last: date }, "to must"],
    "an asynchronous schema": [either({ due: text }).refine(() => Promise.resolve(true)), { due: date }, "due must"],
  };
  for (const [title, [schema, fields, expected]] of Object.entries(REFUSED)) {
    it(`is refused for ${title}`, () =>
      assert.rejects(fireWith(schema, { createdAt: date, id: 1, ...fields }), ({ name, message }: Error) => {
        assert.equal(name, "PayloadRefused");
        return message.includes(`the payload at ${expected}`);
      }));
  }

  it("is refused if a member names it after a strict one has failed at it", async () => {
    const [id, due] = [v.number(), v.pipe(v.string(), v.isoDateTime())];
    const schema = v.union([v.strictObject({ id }), v.object({ id, due }), v.object({ id })]);
    await assert.rejects(fireWith(schema, { id: 1, due: date }), { name: "PayloadRefused", message: /at due must/ });
  });

  it("is removed from a copy without listing all its bytes if it is binary", async () => {
    const lengths = new Set<number>();
    class Bytes extends Uint8Array {
      toJSON() {
        lengths.add(this.length);
        return [...this];
      }
    }
    const file = new Bytes(8);
    const schema = z.preprocess((value: object) => ({ ...value }), user);
    assert.deepEqual([await fireWith(schema, { id: 1, file }), [...lengths]], [[CLEAN], [1]]);
  });

  it("is removed if only a loose member that fails has listed it", async () => {
    const schema = z.union([z.looseObject({ guest: text }), user]);
    assert.deepEqual(await fireWith(schema, { id: 1, createdAt: date }), [CLEAN]);
  });

  it("is removed if a loop over the keys reads some values twice", async () => {
    const withoutBlanks = (form: Record<string, unknown>) =>
      Object.fromEntries(Object.keys(form).flatMap((key) => form[key] === "" ? [] : [[key, form[key]]]));
    assert.deepEqual(await fireWith(z.preprocess(withoutBlanks, user), { id: 1, createdAt: date }), [CLEAN]);
  });

  it("does not keep other such values from being removed", async () => {
    const schema = either({ due: text, owner: user });
    for (const one of [schema, cloned(schema)]) {
      const payload = { id: 1, createdAt: date, logins: [date], owner: { id: 2, createdAt: date } };
      assert.deepEqual(await fireWith(one, payload), [CLEAN]);
    }
  });
});

describe("an instance in a payload", () => {
  class Member {
    readonly #roles = ["admin"];
    id = 1;
    hash?: string = "secret";
    settings = { tags: ["a"], owner: this };
    get roles(): string[] {
      return this.#roles;
    }
    firstRole(): string {
      return this.#roles[0]!;
    }
    clear(): void {
      this.settings.tags.pop();
    }
  }
  const before = (change: (member: Member) => unknown) =>
    z.preprocess((payload: { member?: Member }) => (payload.member && change(payload.member), payload), user);
  const fields = z.object({ settings: z.unknown(), roles: z.unknown() });
  const SCHEMAS: Record<string, [schema: z.ZodType, isPayload?: true]> = {
    "passes on the payload's fields": [fields, true],
    "freezes the payload": [z.any().readonly(), true],
    "passes on its fields": [z.object({ member: fields })],
    "freezes it": [z.object({ member: z.instanceof(Member).readonly() })],
    "deletes a field": [before((member) => delete member.hash)],
    "assigns a field": [before((member) => member.id = 2)],
    "calls a method that changes it": [before((member) => member.clear())],
    "changes a getter's result": [before((member) => member.roles.push(member.firstRole()))],
  };
  for (const [title, [schema, isPayload]] of Object.entries(SCHEMAS)) {
    it(`is refused, and left as it was by a schema that ${title}`, async () => {
      const member = new Member();
      await assert.rejects(fireWith(schema, isPayload ? member : { id: 1, member }), /must be JSON, got a Member/);
      assert.deepEqual([member, member.roles], [new Member(), ["admin"]]);
      assert.deepEqual([member, member.roles, member.settings, member.settings.tags].filter(Object.isFrozen), []);
    });
  }

  it("is left as it was if it is a Date, a Map, a Set or bytes", async () => {
    const values = () => ({ at: new Date(0), map: new Map([[1, [1]]]), set: new Set([1]), bytes: new Uint8Array(1) });
    const schema = z.preprocess(({ at, map, set, bytes }: ReturnType<typeof values>) => {
      return [at.setTime(1), map.get(1)!.pop(), set.clear(), bytes.fill(1)];
    }, z.any());
    const payload = values();
    await assert.rejects(fireWith(schema, payload), { name: "PayloadRefused" });
    assert.deepEqual(payload, values());
  });

  it("is removed if it is undeclared, although a preprocessor serializes it", async () => {
    const schema = z.preprocess((value) => JSON.parse(JSON.stringify(value)), user);
    assert.deepEqual(await fireWith(schema, { id: 1, site: new URL("https://example.com") }), [CLEAN]);
  });
});

describe("a field that the schema does not declare", () => {
  it("is not stored by fire, fireAll, a receiver's fire or a suppressed one", async () => {
    const Invited = event("user.invited");
    const receivers = [receiver(Invited, "create", async (_, ctx) => void await fire(ctx, Created(row)))];
    await using outbox = testOutbox({ client: memory(), receivers, events: [Created] });
    await outbox.transaction(async (tx) => {
      await fire(tx, Created(row));
      await fireAll(tx, [Created(row), Invited(null)]);
      await suppressed({ reason: "import" }, () => fire(tx, Created(row)));
    });
    await deliverPending(outbox);
    assert.deepEqual(await storedIn(outbox), [CLEAN, CLEAN, "null", CLEAN, CLEAN]);
    assert.deepEqual(row, { id: 1, hash: "secret" });
  });

  it("is not sent for a plain producer, a replay or a backfill", async () => {
    const [client, broker, later] = [memory(), inProcessBroker(), inProcessBroker()];
    await using producer = createOutbox({ storage: libsqlStorage(client), receivers: [], events: [Created] });
    const publisher = publish(broker, Created, { format });
    await using relay = createOutbox({ storage: libsqlStorage(client), receivers: [publisher] });
    const id = await producer.transaction((tx) => fire(tx, Created(row)));
    await drainOutbox(relay);
    await replayEvents(relay, [id!]);
    await drainOutbox(relay);
    assert.deepEqual(sentTo(broker), [CLEAN, CLEAN]);

    const receivers = [publisher, publish(later, Created, { format, receiverKey: "later" })];
    await using next = createOutbox({ storage: libsqlStorage(client), receivers });
    await backfill(next, "later");
    await drainOutbox(next);
    assert.deepEqual(sentTo(later), [CLEAN]);
  });

  it("is not sent by alsoAs, whether the newer version, its upgrade or from added it", async () => {
    const [client, broker] = [memory(), inProcessBroker()];
    const Newest = event("user.created", {
      version: 3,
      topic: "v3",
      schema: user.extend({ plan: z.string() }),
      upgrade: (stored) => ({ ...stored as object, plan: "free", hash: "secret" }),
    });
    const Second = event("user.created", { version: 2, topic: "v2", schema: user });
    const alsoAs = [{ event: Second, from: (newest: object) => ({ ...newest, salt: "secret" }) }];
    await using old = createOutbox({ storage: libsqlStorage(client), receivers: [publish(broker, Created)] });
    await old.transaction((tx) => fire(tx, Created(row)));
    const receivers = [publish(broker, Newest, { format, alsoAs })];
    await using outbox = createOutbox({ storage: libsqlStorage(client), receivers });
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
    assert.deepEqual(sentTo(broker), [CLEAN, CLEAN]);
  });

  it("is still sent if the release that fired the event declared it", async () => {
    const [client, broker] = [memory(), inProcessBroker()];
    const Wider = event("user.created", { schema: user.extend({ plan: z.string() }) });
    await using newer = createOutbox({ storage: libsqlStorage(client), receivers: [publish(broker, Wider)] });
    await newer.transaction((tx) => fire(tx, Wider({ id: 1, plan: "free" })));
    await using old = createOutbox({
      storage: libsqlStorage(client),
      receivers: [publish(broker, Created, { format })],
    });
    await deliverPending(old);
    assert.deepEqual(sentTo(broker), ['{"id":1,"plan":"free"}']);
  });

  const columns = { at: new Date(0), views: 1n, avatar: new Uint8Array(2), score: NaN, note: "\0", org: new Map() };
  const SCHEMAS = {
    "a plain object": user,
    "a copy": z.preprocess((value) => structuredClone(value), user),
    "an asynchronous schema": user.refine(() => Promise.resolve(true)),
  };
  for (const [title, schema] of Object.entries(SCHEMAS)) {
    it(`need not be JSON, for ${title}`, async () => {
      const Joined = event("user.joined", { schema: z.object({ users: z.array(schema) }) });
      await using outbox = testOutbox({ client: memory(), receivers: [], events: [Joined] });
      // Some drivers return rows without a prototype.
      const whole = Object.assign(Object.create(null), row, columns);
      await outbox.transaction((tx) => fire(tx, Joined({ ...columns, users: [whole, whole] })));
      assert.deepEqual(await storedIn(outbox), [`{"users":[${CLEAN},${CLEAN}]}`]);
      assert.deepEqual({ ...whole }, { ...row, ...columns });
    });
  }

  it("is not blamed for a declared value that is not JSON or not valid", async () => {
    const notJson = /the payload at due must be JSON, got a Date: fire its toISOString/;
    const REFUSED: [z.ZodType, RegExp][] = [
      [z.object({ due: z.date() }), notJson],
      [z.object({ due: z.string() }), notJson],
      [z.object({ due: z.unknown() }), notJson],
      [z.object({ due: z.string().catch("never") }), notJson],
      [z.union([z.object({ due: z.date() }), user]), notJson],
      [z.object({ id: z.string() }), /the payload at id must be string, got a number/],
    ];
    for (const [schema, message] of REFUSED) {
      const Due = event("user.due", { schema });
      await using outbox = testOutbox({ client: memory(), receivers: [], events: [Due] });
      const firing = outbox.transaction((tx) => fire(tx, Due({ ...columns, id: 1, due: new Date(0) })));
      await assert.rejects(firing, { name: "PayloadRefused", message });
    }
  });

  it("is kept by an event without a schema", async () => {
    const Noted = event<{ id: number }>("user.noted", { key: ({ id }) => `user-${id}` });
    await using outbox = testOutbox({ client: memory(), receivers: [], events: [Noted] });
    await outbox.transaction((tx) => fire(tx, Noted(row)));
    assert.deepEqual(await storedIn(outbox), [JSON.stringify(row)]);
  });

  it("makes fire refuse, and write nothing, if it selects a union's branch", async () => {
    const Unclear = event("user.created", { schema: z.union([user.strict().transform(() => "strict"), user]) });
    await using outbox = testOutbox({ client: memory(), receivers: [], events: [Unclear] });
    await outbox.transaction((tx) =>
      assert.rejects(fireAll(tx, [Unclear({ id: 1 }), Unclear(row)]), {
        name: "PayloadRefused",
        message: /^Cannot fire "user.created": the payload may have undeclared fields.*: hash; leave them out/,
      })
    );
    assert.deepEqual(await storedIn(outbox), []);
  });
});

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createClient } from "@libsql/client";
import { consumer, createOutbox, event, handle, type Storage } from "../../../mod.ts";
import { withOrm } from "../../../src/adapters/with_orm.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";

const storage = libsqlStorage(() => createClient({ url: ":memory:" }));
const handlers = { "order.placed": handle(event<{ id: number }>("order.placed"), () => {}) };
const adapter = { name: "an ORM", join() {}, transaction() {} } as never;

const IMPOSTORS: Record<string, unknown> = {
  "a spread copy of a storage": { ...storage },
  "an object with a storage's public methods": { migrate: () => storage.migrate(), close: () => storage.close() },
  "a URL": "file:outbox.db",
  "null": null,
};

for (const [name, value] of Object.entries(IMPOSTORS)) {
  const impostor = value as Storage;
  const refusal = (what: string) => ({
    name: "TypeError",
    message: new RegExp(`^Cannot ${what}: storage must be what postgresStorage\\(\\), .* returned`),
  });

  describe(`${name} is refused`, () => {
    it("by createOutbox", () => {
      assert.throws(() => createOutbox({ storage: impostor, receivers: [] }), refusal("build the outbox"));
    });

    it("by consumer", () => {
      assert.throws(() => consumer("billing", { storage: impostor, handlers }), refusal('make consumer "billing"'));
    });

    it("by withOrm", () => {
      assert.throws(() => withOrm(impostor, adapter), refusal("use this ORM"));
    });
  });
}

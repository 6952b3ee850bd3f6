import { createClient } from "@libsql/client";
import { createOutbox } from "../../../../mod.ts";
import { libsqlStorage } from "../../../../src/storage/sqlite/mod.ts";

const named = (name: string) =>
  createOutbox({ name, storage: libsqlStorage(createClient({ url: ":memory:" })), receivers: [] });

export default { default: named("default"), eu: named("us") };

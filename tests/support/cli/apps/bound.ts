import { createClient } from "@libsql/client";
import { libsqlStorage } from "../../../../src/storage/sqlite/mod.ts";
import bind from "./function.ts";

/** A named export that is already bound to a storage. */
export const outbox = bind(libsqlStorage(createClient({ url: ":memory:" })));

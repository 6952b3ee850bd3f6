// Opens its database when it is imported, as most applications do.
import process from "node:process";
import { createClient } from "@libsql/client";
import { libsqlStorage, queuedClient } from "../../../../src/storage/sqlite/mod.ts";
import bind from "./function.ts";

const { SHOP_URL, DATABASE_URL, SHOP_LABEL: address } = process.env;
const url = SHOP_URL || DATABASE_URL || "file:fallback.db";

export const outbox = bind(libsqlStorage(() => queuedClient(createClient({ url })), address ? { address } : {}));

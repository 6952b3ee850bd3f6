/** The storm's application on a `pg` pool that it shares with the storage, as an ORM does. */
import { env } from "node:process";
import { Pool } from "pg";
import type { Outbox } from "../../mod.ts";
import { postgresStorage } from "../../src/storage/postgres/mod.ts";
import { outbox as bind } from "./app.ts";
import { backendOf } from "../../src/storage/contract/backend.ts";

// Receivers write to the ledger beside their own transactions, so the pool has room for both.
const pool = new Pool({ connectionString: env.DATABASE_URL!, max: 20, allowExitOnIdle: true });

export const outbox: Outbox = bind(backendOf(postgresStorage(pool)));

import { createClient } from "@libsql/client";
import postgres from "postgres3";
import { openStorage } from "../../src/cli/open_storage.ts";
import { roleOf } from "../../src/storage/postgres/roles.ts";
import { type Backend, backendOf } from "../../src/storage/contract/backend.ts";
import type { Kind } from "../processes/e2e/deployment.ts";
import { freshDatabase, temporaryFile } from "../support/databases.ts";
import { holdSnapshot } from "../support/snapshot.ts";
import { tcpProxy } from "../support/tcp_proxy.ts";
import { takeTime } from "../support/wait_for.ts";
import { ledgerOf } from "./app.ts";

/** A storm's database and its injectable faults. */
export interface StormDatabase extends AsyncDisposable {
  /** A direct connection for the checker. */
  readonly storage: Backend;
  /** The URL for child processes, whose connections the faults affect. */
  readonly url: string;
  /** Faults by name. Each has ended when its promise resolves. */
  readonly troubles: Readonly<Record<string, () => Promise<void>>>;
  /** Kills the server and starts it again. Absent if the server is shared. */
  readonly crash?: () => Promise<void>;
}

/** The duration of a sustained fault. */
export const TROUBLE_MS = 300;

/** A migrated database with a ledger. */
export async function openStormDatabase(kind: Kind): Promise<StormDatabase> {
  return await (kind === "Postgres" ? onPostgres() : onLibsql());
}

/**
 * The processes use a least-privilege role and a different session time zone. A snapshot stays open throughout, so
 * vacuum cannot remove dead rows.
 */
async function onPostgres(): Promise<StormDatabase> {
  await using stack = new AsyncDisposableStack();
  const { url } = stack.use(await freshDatabase());
  const storage = await migrated(`${url}?application_name=checker`, stack);
  const login = new URL(url).pathname.slice(1);
  const sql = postgres(url, { max: 1, onnotice: () => {} });
  stack.defer(async () => {
    await sql.unsafe(`drop owned by ${login}; drop role ${login}`);
    await sql.end({ timeout: 1 });
  });
  await sql.unsafe(`${storage.rolesScript()}; create role ${login} login in role ${roleOf("owed", "relay")};
    alter role ${login} set timezone = 'Asia/Kathmandu';
    grant all on owed.ledger_changes, owed.ledger_attempts, owed.ledger_effects to ${login}`);
  stack.use(await holdSnapshot(url));
  const proxy = stack.use(await tcpProxy(url));
  const through = new URL(proxy.url);
  through.username = login;
  const terminate = async () => {
    await sql`select pg_terminate_backend(pid) from pg_stat_activity where usename = ${login}`;
  };
  const owned = stack.move();
  return {
    storage,
    url: through.href,
    troubles: {
      "the server ends every session": terminate,
      "connections are reset": () => Promise.resolve(proxy.cut("reset")),
      "connections are refused": async () => {
        proxy.refuse();
        proxy.cut("end");
        await takeTime(TROUBLE_MS);
        proxy.heal();
      },
      "transactions are read-only": async () => {
        await sql.unsafe(`alter role ${login} set default_transaction_read_only = on`);
        await terminate();
        await takeTime(TROUBLE_MS);
        await sql.unsafe(`alter role ${login} reset default_transaction_read_only`);
        await terminate();
      },
    },
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}

async function onLibsql(): Promise<StormDatabase> {
  await using stack = new AsyncDisposableStack();
  const { url } = stack.use(temporaryFile());
  const storage = await migrated(url, stack);
  const client = createClient({ url });
  stack.defer(() => client.close());
  const owned = stack.move();
  return {
    storage,
    url,
    troubles: {
      "another connection holds the write lock": async () => {
        const tx = await client.transaction("deferred");
        // `executeMultiple` leaves no unfinished statement on the connection if the file is busy.
        const hold = () => tx.executeMultiple("commit; begin immediate").then(() => true, () => false);
        if (await hold()) await takeTime(TROUBLE_MS);
        tx.close();
      },
    },
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}

async function migrated(url: string, stack: AsyncDisposableStack): Promise<Backend> {
  const { storage } = await openStorage(url);
  stack.defer(() => storage.close());
  await storage.migrate();
  await ledgerOf(backendOf(storage)).create();
  return backendOf(storage);
}

import postgres, { type ReservedSql, type Sql, type TransactionSql } from "postgres";
import type { Job } from "../../harness/job.ts";
import { check } from "../../harness/benchmark.ts";
import { openTables } from "../../harness/tables.ts";
import { handle, RAW_BATCH } from "../../contestants/raw.ts";
import { EFFECT, type Peer } from "../peer.ts";

interface Row {
  readonly id: string;
  readonly payload: Job;
}

const WRITING_CONNECTIONS = 10;
const POLL_MS = 1_000;

/** The raw queue's schema. */
const QUEUE = `
  create table q (id bigint generated always as identity primary key, receiver text not null,
    state smallint not null default 0, locked_until timestamptz, payload jsonb not null);
  create index on q (id) where state = 0`;

/** A minimal durable queue in plain SQL. Unless `notifies` is set, it sends NOTIFY only in latency runs. */
export function raw({ notifies }: { readonly notifies: boolean }): Peer {
  return {
    unsettled: "select count(*) from q",

    async install(url) {
      await using tables = openTables(url);
      await tables.run(QUEUE);
    },

    openWriter(url, { receivers, measuresLatency }, max) {
      const sql = postgres(url, { max, onnotice: () => {} });
      const insert = (tx: TransactionSql, job: Job) =>
        tx`insert into q (receiver, payload)
          select 'r' || i, ${tx.json(job as never)} from generate_series(1, ${receivers}::int) i`;
      return Promise.resolve({
        async fill(jobs) {
          await sql`insert into q (receiver, payload)
            select 'r1', p from jsonb_array_elements(${sql.json(jobs as never)}) p`;
        },
        async fire(job) {
          await sql.begin(async (tx) => {
            await tx`insert into biz values (${job.id}, ${job.note})`;
            if (notifies || measuresLatency) await tx`with i as (${insert(tx, job)}) select pg_notify('q', '')`;
            else await insert(tx, job);
          });
        },
        [Symbol.asyncDispose]: () => sql.end(),
      });
    },

    async openWorker(url, { writes }, received) {
      // Above max_pipeline postgres.js sends one statement at a time.
      const options = { max: 4 + WRITING_CONNECTIONS, max_pipeline: 10_000, onnotice: () => {} };
      const sql = postgres(url, options);
      const connections = await Promise.all(
        Array.from({ length: writes ? WRITING_CONNECTIONS : 0 }, () => sql.reserve()),
      );
      let woken = Promise.withResolvers<void>();
      const wake = () => woken.resolve();
      await sql.listen("q", wake);
      setInterval(wake, POLL_MS);

      return async () => {
        for (let next = claim(sql);;) {
          const rows = await next;
          if (rows.length === 0) {
            await woken.promise;
            woken = Promise.withResolvers();
          }
          // Claim the next batch while this one runs.
          next = claim(sql);
          if (writes) await writeEach(connections, rows, received);
          else if (rows.length > 0) {
            await Promise.all(rows.map(({ payload }) => (received(payload), handle(payload))));
            await settle(sql, rows);
          }
        }
      };
    },
  };
}

/** Claims the next batch, skipping locked rows. */
async function claim(sql: Sql): Promise<readonly Row[]> {
  return await sql<Row[]>`
    with c as materialized (
      select id from q where state = 0 order by id limit ${RAW_BATCH} for update skip locked)
    update q set state = 1, locked_until = now() + interval '1 minute' from c where q.id = c.id
    returning q.id, q.payload`;
}

/** Deletes completed rows in one statement. */
async function settle(sql: Sql, rows: readonly Row[]): Promise<void> {
  await sql`delete from q where id = any(${rows.map((row) => row.id)}::bigint[])`;
}

/** One transaction per row in two round trips: the write is awaited, as in a receiver, and the rest is pipelined. */
async function writeEach(
  connections: readonly ReservedSql[],
  rows: readonly Row[],
  received: (job: Job) => void,
): Promise<void> {
  const queue = rows.values();
  await Promise.all(connections.map(async (connection) => {
    for (const { id, payload } of queue) {
      received(payload);
      const [, held] = await Promise.all([
        connection`begin`,
        connection`select 1 from q where id = ${id} for update`,
        connection.unsafe(EFFECT, [payload.id, payload.note], { prepare: true }),
      ]);
      check(held.count === 1, `row ${id} was gone`);
      await Promise.all([connection`delete from q where id = ${id}`, connection`commit`]);
    }
  }));
}

/** The writes that owed makes, as an application would make them with mysql2 and nothing else. */
import { createPool, type Pool, type PoolConnection, type RowDataPacket } from "mysql2/promise";
import { uuidv7 } from "../../src/util/uuid.ts";
import { drainBatches, handle } from "../contestants/raw.ts";
import { check } from "../harness/benchmark.ts";
import { type Job, jobOf } from "../harness/job.ts";
import { inParallel } from "../harness/parallel.ts";
import { CONCURRENCY, EVENT_NAME, type Implementation, RECEIVER_KEY } from "./implementation.ts";

interface Claimed {
  readonly id: number;
  readonly job: Job;
}

/** The largest claim that owed makes by default. */
export const CLAIM_ROWS = 1_000;
const WORKER = "plain";
const LEASE_MICROS = 60_000_000;
const SUCCEED = `update owed_deliveries force index (primary)
  set status = 'succeeded', attempts = attempts + 1, completed_at = ?, leased_until = null
  where id in (?) and claimed_by = ?`;

const nowMicros = (): number => Date.now() * 1000;

function poolAt(uri: string, connectionLimit: number): Pool {
  const pool = createPool({ uri, connectionLimit });
  // At the default level, a claim's gap locks would block the settlement that runs beside it.
  pool.pool.on(
    "connection",
    (connection) => connection.query("set session transaction isolation level read committed"),
  );
  return pool;
}

async function inTransaction<R>(pool: Pool, work: (connection: PoolConnection) => Promise<R>): Promise<R> {
  const connection = await pool.getConnection();
  await connection.beginTransaction();
  const result = await work(connection);
  await connection.commit();
  connection.release();
  return result;
}

function claim(pool: Pool): Promise<Claimed[]> {
  return inTransaction(pool, async (connection) => {
    const now = nowMicros();
    const [rows] = await connection.query<RowDataPacket[]>(
      `select d.id, e.payload from owed_deliveries d force index (queue) straight_join owed_events e on e.id = d.event_id
       where d.phase = 'owed' and d.receiver_key = ? and d.queue_at <= ? and d.leased_until is null
       order by d.queue_at, d.id limit ? for update of d skip locked`,
      [RECEIVER_KEY, now, CLAIM_ROWS],
    );
    if (rows.length === 0) return [];
    await connection.query(
      "update owed_deliveries force index (primary) set claimed_by = ?, claimed_at = ?, leased_until = ? where id in (?)",
      [WORKER, now, now + LEASE_MICROS, rows.map(({ id }) => id)],
    );
    return rows.map(({ id, payload }) => ({ id, job: JSON.parse(payload) }));
  });
}

/** Commits the effect with its acknowledgement, which proves the claim. */
function writeEffect(pool: Pool, { id, job }: Claimed): Promise<void> {
  return inTransaction(pool, async (connection) => {
    const [held] = await connection.query<RowDataPacket[]>(
      "select 1 from owed_deliveries where id = ? and claimed_by = ? for update",
      [id, WORKER],
    );
    check(held.length === 1, `the claim of delivery ${id} was lost`);
    await connection.query("insert into effect values (?, ?)", [job.id, job.note]);
    await connection.query(SUCCEED, [nowMicros(), id, WORKER]);
  });
}

export const plain: Implementation = {
  name: "plain mysql2",

  producer(url) {
    const pool = poolAt(url, CONCURRENCY);
    return {
      fire: (id) =>
        inTransaction(pool, async (connection) => {
          const [job, eventId, now] = [jobOf(id), uuidv7(), nowMicros()];
          await connection.query("insert into biz values (?, ?)", [job.id, job.note]);
          await connection.query(
            "insert into owed_events (id, name, version, payload, occurred_at, recorded_at) values (?)",
            [[eventId, EVENT_NAME, 1, JSON.stringify(job), now, now]],
          );
          await connection.query(
            `insert into owed_deliveries
             (event_id, receiver_key, target, target_digest, max_attempts, available_at, owed_since) values (?)`,
            [[eventId, RECEIVER_KEY, "", "", 5, now, now]],
          );
        }),
      [Symbol.asyncDispose]: () => pool.end(),
    };
  },

  async drain(url, n, writes) {
    const pool = poolAt(url, CONCURRENCY + 1);
    try {
      return await drainBatches(n, () => claim(pool), async (rows) => {
        if (writes) return await inParallel(CONCURRENCY, rows.length, (i) => writeEffect(pool, rows[i]!));
        await Promise.all(rows.map(({ job }) => handle(job)));
        await pool.query(SUCCEED, [nowMicros(), rows.map(({ id }) => id), WORKER]);
      });
    } finally {
      await pool.end();
    }
  },
};

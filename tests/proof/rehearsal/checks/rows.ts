/** Checks what the database holds after an incident. */
import type { Production } from "../production.ts";
import type { Violation } from "../truth.ts";
import { isDone, type Order, TRANSACTIONAL } from "../world.ts";
import { describeCalls } from "./calls.ts";

interface Stored {
  readonly name: string;
  readonly isHealthy: boolean;
  readonly status: string;
  readonly attempts: number;
  readonly error: unknown;
}

/** Whether everything is done and recorded. */
export async function isSettled(production: Production): Promise<boolean> {
  return production.world.work.every(isDone) && (await readRows(production)).every(isSuccess);
}

export async function findWrongOutcomes(production: Production): Promise<Violation[]> {
  return (await readRows(production)).flatMap((row): Violation[] => {
    const example = `${row.name}, after ${row.attempts} attempts: ${row.error}`;
    if (!isSuccess(row)) return [[`work was left ${row.status}`, example]];
    return row.isHealthy && row.attempts > 1 ? [["healthy work used an attempt", example]] : [];
  });
}

export async function findWrongCommits({ world, database }: Production): Promise<Violation[]> {
  const entries = Map.groupBy(await database.query("select * from entries"), (row) => `${row.order_id} ${row.handler}`);
  const done = world.work.filter((work) => isDone(work) && TRANSACTIONAL.includes(work.handler));
  return done.flatMap((work): Violation[] => {
    const times = entries.get(`${work.order.id} ${work.handler}`)?.length ?? 0;
    return times === 1 ? [] : [[`work was committed ${times} times`, describeCalls(work)]];
  });
}

/** The rows of this incident's deliveries and messages. */
async function readRows({ world, database: { query, tables } }: Production): Promise<Stored[]> {
  const ids = new Set(world.work.map(({ order }) => order.id));
  const rows = await query(`
    select payload, receiver_key as handler, status, attempts, last_error
    from ${tables.deliveries} join ${tables.events} fired on fired.id = event_id
    union all
    select payload, consumer, status, attempts, last_error
    from ${tables.inbox} join ${tables.events} fired on cast(fired.id as char(36)) = message_id`);
  return rows.flatMap(({ payload, handler, status, attempts, last_error: error }) => {
    const { id, fails, crashes }: Order = typeof payload === "string" ? JSON.parse(payload) : payload;
    const [name, isHealthy] = [`${handler} of order ${id}`, handler !== (fails ?? crashes)];
    return ids.has(id) ? [{ name, isHealthy, status: String(status), attempts: Number(attempts), error }] : [];
  });
}

function isSuccess({ status }: Stored): boolean {
  return status === "succeeded" || status === "processed";
}

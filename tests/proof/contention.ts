/** Receivers that deadlock with each other, and the checks of their work. Only MySQL detects deadlocks at once. */
import { type DeliveryContext, type Receiver, receiver } from "../../mod.ts";
import { takeTime } from "../support/wait_for.ts";
import type { Happened } from "./app.ts";
import type { StoredRow } from "./database_state.ts";
import type { DirectSql, Ledger } from "./ledger.ts";

/** The keys of the receivers. `walk` is ordered. */
export const CONTENDING = ["transfer", "walk"] as const;
/** A relay prints this line for each deadlock that a receiver loses. */
export const DEADLOCK_LINE = "deadlock";

const ACCOUNTS = 4;
const ER_LOCK_DEADLOCK = 1213;

/** Creates the accounts, and the table in which `walk` records its order. */
export async function createAccounts({ query }: Pick<DirectSql, "query">): Promise<void> {
  await query("create table accounts (id int primary key, balance int not null)");
  await query(`insert into accounts values ${Array.from({ length: ACCOUNTS }, (_, id) => `(${id}, 0)`)}`);
  await query("create table steps (position serial, delivery_id bigint not null)");
}

/** Each delivery credits two accounts, in an order that depends on its event. */
export function contendingReceivers(event: typeof Happened, ledger: Ledger, { execute }: DirectSql): Receiver[] {
  async function credit(client: unknown, account: number): Promise<void> {
    await execute(client, `update accounts set balance = balance + 1 where id = ${account}`).catch((error) => {
      if (error.errno === ER_LOCK_DEADLOCK) console.log(DEADLOCK_LINE);
      throw error;
    });
  }

  async function work(n: number, ctx: DeliveryContext, isOrdered: boolean): Promise<void> {
    await ledger.began(ctx);
    const { client } = await ctx.transaction();
    const first = (n + Number(isOrdered)) % ACCOUNTS;
    const steps = [
      () => credit(client, first),
      () => takeTime(2),
      () => credit(client, first ^ 1),
      () => ledger.worked(client, ctx),
      ...isOrdered ? [() => execute(client, `insert into steps (delivery_id) values (${ctx.deliveryId})`)] : [],
    ];
    // Some receivers ignore errors. After a deadlock, a plain MySQL transaction would commit their remaining steps.
    const ignoresErrors = n % 3 === 0;
    for (const step of steps) await (ignoresErrors ? step().catch(() => {}) : step());
  }

  const options = { maxAttempts: 1_000, concurrency: 3 };
  return [
    receiver(event, "transfer", ({ n }, ctx) => work(n, ctx, false), options),
    receiver(event, "walk", ({ n }, ctx) => work(n, ctx, true), { ...options, ordered: true }),
  ];
}

/** Checks that each success credited its accounts once, and that each key's deliveries committed in order. */
export async function checkContention({ query, table }: DirectSql, rows: readonly StoredRow[]): Promise<string[]> {
  const violations: string[] = [];
  const succeeded = rows.filter(({ status }) => status === "succeeded");
  const expected = 2 * succeeded.filter(({ receiver }) => CONTENDING.some((key) => key === receiver)).length;
  const [{ total } = {}] = await query("select sum(balance) as total from accounts");
  if (Number(total) !== expected) violations.push(`the accounts hold ${total}, and the successes paid ${expected}`);

  const steps = await query(
    `select d.id, e.key from steps s join ${table("deliveries")} d on d.id = s.delivery_id
     join ${table("events")} e on e.id = d.event_id order by s.position`,
  );
  const walked = succeeded.filter(({ receiver }) => receiver === "walk").length;
  if (steps.length !== walked) violations.push(`${walked} ordered deliveries succeeded, with ${steps.length} steps`);
  const latest = new Map<unknown, number>();
  for (const { id, key } of steps) {
    const previous = latest.get(key) ?? 0;
    if (Number(id) <= previous) violations.push(`delivery ${id} of the key ${key} committed after ${previous}`);
    latest.set(key, Number(id));
  }
  return violations;
}

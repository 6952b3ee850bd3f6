import type { QueryHandle } from "../../connection/query_handle.ts";
import { watchBeneath } from "../connection/transaction_watch.ts";
import { type Joined, type Parameter, rollbackTo, type Row } from "./client.ts";

/** The last statement queued on each transaction. ORMs do not promise to send concurrent statements in order. */
const queues = new WeakMap<object, Promise<unknown>>();

/** Adapts an ORM's transaction. Rows arrive as objects, so statements must give their columns distinct names. */
export function joinOrm<Tx>(orm: QueryHandle, depth = 0): Joined<Tx> {
  // If the ORM has no client to give, its transaction has ended, which the first statement reports.
  if (depth === 0) watchBeneath(orm).catch(() => {});
  const run = (
    text: string,
    parameters: readonly Parameter[] = [],
    columnNames: readonly string[] = [],
  ): Promise<Row[]> => {
    const send = async (): Promise<Row[]> =>
      (await orm.query(text, [...parameters], columnNames)).map((row) => Object.values(row));
    const sent = queues.get(orm.trx as object)?.then(send, send) ?? send();
    queues.set(orm.trx as object, sent);
    return sent;
  };
  return {
    handle: orm.trx as Tx,
    throughOrm: true,
    marksEachUse: orm.rejectsAfterEnd,
    isOpen: orm.isOpen,
    run: ({ text, columnNames }, parameters) => run(text, parameters, columnNames),
    async savepoint(work) {
      const name = `owed_${depth}`;
      const savepoint = `savepoint ${name}`;
      await run(savepoint);
      try {
        const result = await work(joinOrm(orm, depth + 1));
        await run(`release ${savepoint}`);
        return result;
      } catch (error) {
        await run(rollbackTo(name)).then(() => run(`release ${savepoint}`)).catch(() => {});
        throw error;
      }
    },
  };
}

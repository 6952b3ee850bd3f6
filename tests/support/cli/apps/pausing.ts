// The sample application. After a bulk change's first batch, it blocks until the file at RESUME_FILE exists.
import { existsSync } from "node:fs";
import process from "node:process";
import type { Outbox } from "../../../../mod.ts";
import bind from "./function.ts";
import type { Backend } from "../../../../src/storage/contract/backend.ts";
import { cancellationQueries } from "../../../../src/storage/sql/queries/cancellation.ts";
import { replayQueries } from "../../../../src/operations/replay/queries.ts";

const block = (ms: number) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);

/** Blocks the thread, so that the command must still yield by itself to notice a signal. */
function pause<R>(result: R): R {
  while (!existsSync(process.env.RESUME_FILE!)) block(5);
  // Makes every batch long enough that the command yields after it.
  block(500);
  return result;
}

export default function outbox(storage: Backend): Outbox {
  const [cancel, reopen] = [
    storage.queries(cancellationQueries).cancel,
    storage.queries(replayQueries).reopen,
  ];
  storage.queries(cancellationQueries).cancel = (...args) => cancel(...args).then(pause);
  storage.queries(replayQueries).reopen = (...args) => reopen(...args).then(pause);
  return bind(storage);
}

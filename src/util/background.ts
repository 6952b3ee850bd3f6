/** Tracks work that no caller awaits, in a set of promises, so that closing an outbox can wait for it. */
import { AsyncLocalStorage } from "node:async_hooks";

type Background = Set<Promise<void>>;

/** Marks code started by `inBackground`, which would deadlock if it waited for background work. */
const currentTask = new AsyncLocalStorage<{ readonly background: Background; isOver: boolean }>();

/** Keeps `work` in the set until it settles. Reporting its errors is the caller's job. */
export function trackInBackground(background: Background, work: Promise<unknown>): void {
  const over = work.then(() => {}, () => {}).finally(() => background.delete(over));
  background.add(over);
}

/** Like `trackInBackground`, for a short write such as an announcement. A serverless host is asked to wait for it. */
export function trackWrite(
  { background, housekeeping }: { readonly background: Background; readonly housekeeping: Background },
  writing: Promise<unknown> | undefined,
): void {
  if (writing === undefined) return;
  trackInBackground(background, writing);
  trackInBackground(housekeeping, writing);
}

/** Starts and tracks work inside which `isInBackground` returns true. */
export function inBackground<R>(background: Background, work: () => Promise<R>): Promise<R> {
  const task = { background, isOver: false };
  const working = currentTask.run(task, work).finally(() => task.isOver = true);
  trackInBackground(background, working);
  return working;
}

/** Whether the caller is inside unfinished work started by `inBackground`. */
export function isInBackground(background: Background): boolean {
  const task = currentTask.getStore();
  return task?.background === background && !task.isOver;
}

// The name of the outbox that the current code works for. It is in the async context, because most code that logs
// knows no outbox.
import { AsyncLocalStorage } from "node:async_hooks";
import { requireName } from "./validation.ts";

const current = new AsyncLocalStorage<string | undefined>();

/** @throws {TypeError} unless the name needs no quoting in a shell, a log template or a job id */
export function requireOutboxName(name: unknown): void {
  requireName(name, "build the outbox", "name");
  if (/^[\p{L}\p{N}_][\p{L}\p{M}\p{N}_.-]*$/u.test(name)) return;
  throw new TypeError(
    `Cannot build the outbox: its name may have only letters, digits, "_", and after the first character "-" and "."; ` +
      `got ${JSON.stringify(name)}`,
  );
}

/** Runs work for an outbox. Enters no context in a process whose outboxes have no names. */
export function withOutboxName<R>(name: string | undefined, work: () => R): R {
  return current.getStore() === name ? work() : current.run(name, work);
}

/** Undefined outside `withOutboxName`, and for an outbox without a name. */
export function currentOutboxName(): string | undefined {
  return current.getStore();
}

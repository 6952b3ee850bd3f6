/** Subscribes to notifications through postgres.js, which opens a separate connection for them. */
import { realSleep } from "../../../../util/clock.ts";
import { settlesWithin } from "../timers.ts";
import type { AnyClient } from "./types.ts";
import { versionOf } from "./versions.ts";

const UNLISTEN_TIMEOUT_MS = 1_000;

/** How long a client may take to subscribe again when its connection has ended. */
const RESUBSCRIBE_TIMEOUT_MS = 1_000;

/** What each listening client does when the driver is about to reconnect. */
const reconnectListeners = new WeakMap<object, () => void>();

interface Subscription {
  unlisten(): Promise<unknown>;
}

/** Tells a client's running `listen`, if any, that a connection has closed or failed to open. */
export function reportReconnect(sql: object): void {
  reconnectListeners.get(sql)?.();
}

/**
 * Implements `Client.listen`. The driver subscribes again by itself after a lost connection, but version 3 may silently
 * fail the new LISTEN with the old connection's error. So this also returns if no subscription follows a
 * `reportReconnect` in time, and the caller starts again with a new client.
 */
export async function listen(
  sql: AnyClient,
  channel: string,
  onNotification: (payload: string) => void,
  listening: () => void,
  signal: AbortSignal,
): Promise<void> {
  const aborted = new Promise<void>((resolve) => {
    if (signal.aborted) resolve();
    else signal.addEventListener("abort", () => resolve(), { once: true });
  });
  const lost = Promise.withResolvers<void>();
  let timesSubscribed = 0;
  reconnectListeners.set(sql, () => {
    const before = timesSubscribed;
    void realSleep(RESUBSCRIBE_TIMEOUT_MS).then(() => timesSubscribed === before && lost.resolve());
  });
  const onSubscribed = (): void => {
    timesSubscribed++;
    listening();
  };
  const subscribe = (): Promise<Subscription> => Promise.resolve(sql.listen(channel, onNotification, onSubscribed));
  const subscribing = versionOf(sql).subscribe(sql.options, subscribe);
  await Promise.race([subscribing.then(() => aborted), aborted, lost.promise]);
  reconnectListeners.delete(sql);
  await settlesWithin(subscribing.then((subscription) => subscription.unlisten()), UNLISTEN_TIMEOUT_MS);
}

/**
 * Detects a handler's transaction that a silent failover has cut off. Its connection stays open and never replies,
 * which looks like a slow statement, so only the server can tell the two apart.
 * @module
 */
import { cancelTimer, startTimer } from "../../util/shared_timer.ts";
import { mayBeOutage } from "./errors.ts";

/** The server no longer has a transaction whose connection still appears open. */
export class SessionGone extends Error {
  /** The code that a driver would report if the server had closed the connection. */
  readonly code = "ECONNRESET";

  constructor() {
    super("The server no longer has this transaction's session, as after a failover");
  }
}

/** Options of {@linkcode watchSession}. */
export interface SessionWatchOptions {
  /** The storage's response timeout. The server is asked four times in this period, so every 10 seconds by default. */
  readonly deadlineMs: number;
  /** Asks the server, on another connection. Must resolve to false if in doubt. */
  isGone(): Promise<boolean>;
  /** Closes the transaction's connection, so that its statements fail. */
  onGone(error: SessionGone): void;
}

/** Checks a transaction's session until the returned function is called. A short transaction causes no statement. */
export function watchSession({ deadlineMs, isGone, onGone }: SessionWatchOptions): () => void {
  const intervalMs = deadlineMs / 4;
  const recheckMs = intervalMs / 10;
  let timer = startTimer(intervalMs, check);
  let wasGone = false;
  let isStopped = false;

  async function check(): Promise<void> {
    let nextMs: number;
    try {
      const gone = await isGone();
      // The first answer is not enough: the session's own reply or error may be on its way, and would say more.
      if (gone && wasGone && !isStopped) return onGone(new SessionGone());
      wasGone = gone;
      nextMs = gone ? recheckMs : intervalMs;
    } catch (error) {
      // After a failover the check's own connection is silent too, and the next check gets a new one.
      nextMs = mayBeOutage(error) ? recheckMs : intervalMs;
    }
    if (!isStopped) timer = startTimer(nextMs, check);
  }

  return () => {
    isStopped = true;
    cancelTimer(timer);
  };
}

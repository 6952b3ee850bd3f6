import { takeTime } from "../../support/wait_for.ts";

const PREFETCH = 10;
const POLL_MS = 500;

/** A broker's queue. Unlike `inProcessBroker`, it takes back the messages of a worker that is killed. */
export class Queue<Message> {
  readonly #ready: { message: Message; redelivered: boolean }[] = [];

  push(message: Message): void {
    this.#ready.push({ message, redelivered: false });
  }

  /** Hands out messages until the signal aborts. A message is redelivered if `work` rejects. */
  async serve(work: (message: Message, redelivered: boolean) => Promise<unknown>, signal: AbortSignal): Promise<void> {
    const running = new Set<Promise<unknown>>();
    while (!signal.aborted) {
      for (const { message, redelivered } of this.#ready.splice(0, PREFETCH - running.size)) {
        const handled: Promise<unknown> = work(message, redelivered)
          .catch(() => this.#ready.push({ message, redelivered: true }))
          .finally(() => running.delete(handled));
        running.add(handled);
      }
      await takeTime(POLL_MS);
    }
    await Promise.all(running);
  }
}

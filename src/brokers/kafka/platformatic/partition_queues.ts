/** Runs each partition's tasks in order, and a limited number of partitions at once. Partitions take turns. */
export class PartitionQueues {
  readonly #last = new Map<number, Promise<void>>();
  readonly #waiting: (() => void)[] = [];
  #freeSlots: number;

  constructor(concurrency: number) {
    this.#freeSlots = concurrency;
  }

  /** @param task must not reject */
  add(partition: number, task: () => Promise<void>): void {
    const previous = this.#last.get(partition) ?? Promise.resolve();
    this.#last.set(partition, previous.then(() => this.#runInSlot(task)));
  }

  /** Waits for the tasks that have been added so far. */
  async drain(): Promise<void> {
    await Promise.all(this.#last.values());
  }

  async #runInSlot(task: () => Promise<void>): Promise<void> {
    if (this.#freeSlots > 0) this.#freeSlots--;
    else await new Promise<void>((start) => this.#waiting.push(start));
    await task();
    const startNext = this.#waiting.shift();
    if (startNext) startNext();
    else this.#freeSlots++;
  }
}

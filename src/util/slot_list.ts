/**
 * A collection of short-lived items that reuses array slots. A `Set` with high turnover retains deleted items for a
 * long time; see "Memory" in docs/internals/delivery.md.
 */
export class SlotList<Item extends object> implements Iterable<Item> {
  readonly #items: (Item | undefined)[] = [];
  readonly #free: number[] = [];

  get size(): number {
    return this.#items.length - this.#free.length;
  }

  /** Returns the index to pass to `delete`. */
  add(item: Item): number {
    const index = this.#free.pop() ?? this.#items.length;
    this.#items[index] = item;
    return index;
  }

  /** Returns false if the item was already removed, even if its index has been reused. */
  delete(index: number, item: Item): boolean {
    if (this.#items[index] !== item) return false;
    this.#items[index] = undefined;
    this.#free.push(index);
    return true;
  }

  /** Iterates over a snapshot, so callers may delete items meanwhile. */
  [Symbol.iterator](): Iterator<Item> {
    return this.#items.filter((item) => item !== undefined).values();
  }
}

/**
 * An unordered collection of short-lived items, kept in an array whose free slots are reused. It replaces a `Set` on
 * hot paths: with high turnover, V8 keeps replacing a set's table, and the discarded tables keep deleted items alive
 * until a full garbage collection.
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

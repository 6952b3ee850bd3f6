/** Sets an entry, and evicts the least recently set one if the map then has more than `maxSize`. */
export function setBounded<Key, Value>(entries: Map<Key, Value>, key: Key, value: Value, maxSize: number): void {
  // Deleting the entry first moves it to the end of the map's order.
  entries.delete(key);
  entries.set(key, value);
  if (entries.size > maxSize) entries.delete(entries.keys().next().value!);
}

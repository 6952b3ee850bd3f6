import { type Attempt, NOT_IN_SET } from "./attempt.ts";

/** The field in which an attempt stores its position in one set. */
export type IndexField = "runningIndex" | "unfinishedIndex" | "leaseIndex" | "timeoutIndex";

/**
 * A set of attempts backed by an array. With this much turnover V8 keeps replacing a `Set`'s table, and the discarded
 * tables retain finished attempts until a full garbage collection.
 *
 * Each member stores its own array index in the given field, and `delete` moves the last member into the gap, so both
 * `has` and `delete` take constant time. An attempt can therefore be in only one set per field.
 */
export class AttemptSet<Field extends IndexField, Member extends Record<Field, number> = Attempt>
  implements Iterable<Member> {
  readonly #field: Field;
  readonly #members: Member[] = [];

  constructor(field: Field) {
    this.#field = field;
  }

  get size(): number {
    return this.#members.length;
  }

  has(attempt: Member): boolean {
    return attempt[this.#field] !== NOT_IN_SET;
  }

  add(attempt: Member): void {
    if (this.has(attempt)) return;
    this.#setIndex(attempt, this.#members.length);
    this.#members.push(attempt);
  }

  /** Returns whether the attempt was in the set. */
  delete(attempt: Member): boolean {
    const index = attempt[this.#field];
    if (index === NOT_IN_SET) return false;
    const last = this.#members.pop()!;
    if (last !== attempt) {
      this.#members[index] = last;
      this.#setIndex(last, index);
    }
    this.#setIndex(attempt, NOT_IN_SET);
    return true;
  }

  clear(): void {
    for (const attempt of this.#members) this.#setIndex(attempt, NOT_IN_SET);
    this.#members.length = 0;
  }

  #setIndex(attempt: Record<Field, number>, index: number): void {
    attempt[this.#field] = index;
  }

  /** Iterates over a copy, so the caller may delete members. */
  [Symbol.iterator](): Iterator<Member> {
    return [...this.#members].values();
  }
}

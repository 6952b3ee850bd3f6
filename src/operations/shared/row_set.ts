import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { deflateSync, inflateSync } from "node:zlib";
import { isDeliveryId } from "../../storage/contract/keys.ts";

/** Bounds the memory that decoding takes. Enough for over ten million rows. */
const MAX_DECODED_BYTES = 64 * 1024 * 1024;

/**
 * The keys of the rows in a preview, as a sorted array with eight bytes per key. A `Set` would take ten times that, and
 * fails beyond 16 million entries. The caller must not add a key twice, or `size` counts it twice.
 */
export class RowSet {
  #values = new BigUint64Array(64);
  #size = 0;
  #isSorted = true;

  /** Reverses `encode`. Throws if the text is damaged. */
  static decode(text: string): RowSet {
    const deltas = inflateSync(Buffer.from(text, "base64url"), { maxOutputLength: MAX_DECODED_BYTES }).toString();
    const rows = new RowSet();
    let value = 0n;
    for (const [delta] of deltas.matchAll(/\d{1,20}/g)) rows.#push(value += BigInt(delta));
    return rows;
  }

  get size(): number {
    return this.#size;
  }

  add(key: string): void {
    this.#push(valueOf(key));
  }

  has(key: string): boolean {
    const [values, wanted] = [this.#sorted(), valueOf(key)];
    let [low, high] = [0, values.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (values[middle]! < wanted) low = middle + 1;
      else high = middle;
    }
    return values[low] === wanted;
  }

  /** Returns URL-safe text. It compresses the differences between ids, which repeat: 70, 71, 72 become 70, 1, 1. */
  encode(): string {
    const deltas = this.#sorted().map((value, index, values) => value - (values[index - 1] ?? 0n));
    return deflateSync(`[${deltas.join()}]`).toString("base64url");
  }

  #push(value: bigint): void {
    if (this.#size === this.#values.length) {
      const grown = new BigUint64Array(2 * this.#size);
      grown.set(this.#values);
      this.#values = grown;
    }
    this.#values[this.#size++] = value;
    this.#isSorted = false;
  }

  #sorted(): BigUint64Array {
    const values = this.#values.subarray(0, this.#size);
    if (!this.#isSorted) values.sort();
    this.#isSorted = true;
    return values;
  }
}

/** Numeric ids are stored as they are, and other keys as a 64-bit digest. */
function valueOf(key: string): bigint {
  return isDeliveryId(key) ? BigInt(key) : createHash("sha256").update(key).digest().readBigUInt64BE();
}

/** Such a value also occurs by chance, as an amount, a status or a date. */
const COMMONPLACE = /^(?:\d{1,8}|.{1,2})$/su;

/** A key or actor, as it is searched for in other text. */
export class SearchTerm {
  readonly value: string;
  /** Whether it is searched for within text. If not, only a name that equals it counts. */
  readonly isDistinctive: boolean;
  /** The value, and its spelling in JSON if that differs. */
  readonly spellings: readonly string[];
  readonly #word: RegExp;

  constructor(value: string) {
    this.value = value;
    this.isDistinctive = !COMMONPLACE.test(value);
    this.spellings = [...new Set([value, JSON.stringify(value).slice(1, -1)])];
    const escaped = this.spellings.map((spelling) => spelling.replaceAll(/[\\^$.*+?()[\]{}|]/g, "\\$&"));
    // In JSON, the letter of an escape such as `\n` does not belong to the next word.
    const start = /^[a-z\d]/i.test(value) ? String.raw`(?:(?<![A-Za-z\d])|(?<=\\[nrt]))` : "";
    const end = /[a-z\d]$/i.test(value) ? String.raw`(?![A-Za-z\d])` : "";
    this.#word = new RegExp(`${start}(?:${escaped.join("|")})${end}`);
  }

  /** Whether the text holds it as a whole word. `user-4` is in `welcome:user-4`, but not in `user-42`. */
  isIn(text: string | null | undefined): boolean {
    return typeof text === "string" && (this.isDistinctive ? this.#word.test(text) : text === this.value);
  }
}

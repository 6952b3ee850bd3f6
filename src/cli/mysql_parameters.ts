import { ConnectionParameters, ConnectionSettingError } from "../storage/postgres/connection/parameters.ts";

const ALIASES: ReadonlyMap<string, string> = new Map([
  ["sslca", "sslrootcert"],
  ["socketpath", "socket"],
  ["unixsocket", "socket"],
]);

/**
 * The parameters of a `mysql://` URL under libpq's names, so that the rules for Postgres apply to them. `ssl-mode`,
 * `ssl_mode` and `sslMode` are all `sslmode`. Errors use the URL's own spelling.
 */
export class MysqlParameters extends ConnectionParameters {
  readonly #values: Map<string, string>;
  readonly #spellings = new Map<string, string>();

  /** @throws {ConnectionSettingError} if a parameter has two values */
  constructor(query: readonly (readonly [name: string, value: string])[]) {
    const values = new Map<string, string>();
    super(values, () => undefined, "DATABASE_URL");
    this.#values = values;
    for (const [spelling, value] of query) {
      const plain = spelling.toLowerCase().replace(/[-_]/g, "");
      const name = ALIASES.get(plain) ?? plain;
      this.#spellings.set(name, spelling);
      if ((values.get(name) ?? value) !== value) throw this.error(name, "it is given twice; remove one");
      values.set(name, value);
    }
  }

  /** Removes a parameter and returns its value. */
  take(name: string): string | undefined {
    const value = this.#values.get(name);
    this.#values.delete(name);
    return value;
  }

  /** Adds or replaces a parameter. */
  set(name: string, value: string): void {
    this.#values.set(name, value);
  }

  override error(name: string, reason: string): ConnectionSettingError {
    return new ConnectionSettingError(`Cannot use ${this.#spellings.get(name) ?? name} in DATABASE_URL: ${reason}`);
  }
}

/** Reads an environment variable. */
export type Environment = (name: string) => string | undefined;

/** A connection setting that is invalid or cannot be honoured. The message never contains a secret. */
export class ConnectionSettingError extends TypeError {}

/** The variable that applies when the connection string lacks the parameter. */
const VARIABLES: Readonly<Record<string, string>> = {
  host: "PGHOST",
  hostaddr: "PGHOSTADDR",
  port: "PGPORT",
  service: "PGSERVICE",
  connect_timeout: "PGCONNECT_TIMEOUT",
  target_session_attrs: "PGTARGETSESSIONATTRS",
  ssl: "PGSSL",
  sslmode: "PGSSLMODE",
  requiressl: "PGREQUIRESSL",
  sslrootcert: "PGSSLROOTCERT",
  sslcert: "PGSSLCERT",
  sslkey: "PGSSLKEY",
  sslcertmode: "PGSSLCERTMODE",
  sslcrl: "PGSSLCRL",
  sslcrldir: "PGSSLCRLDIR",
  sslnegotiation: "PGSSLNEGOTIATION",
  ssl_min_protocol_version: "PGSSLMINPROTOCOLVERSION",
  ssl_max_protocol_version: "PGSSLMAXPROTOCOLVERSION",
  channel_binding: "PGCHANNELBINDING",
  require_auth: "PGREQUIREAUTH",
  requirepeer: "PGREQUIREPEER",
  gssencmode: "PGGSSENCMODE",
};

/** The parameters of a connection string, with libpq's environment variables as defaults. */
export class ConnectionParameters {
  private readonly given: ReadonlyMap<string, string>;
  private readonly env: Environment;
  private readonly source: string;
  /** Settings that were skipped or replaced, for the caller to log. */
  readonly warnings: string[] = [];
  readonly #read = new Set<string>();

  /** @param source What error messages call the connection string. */
  constructor(
    given: ReadonlyMap<string, string>,
    env: Environment,
    source: string,
  ) {
    this.given = given;
    this.env = env;
    this.source = source;
  }

  /** Whether the connection string itself sets the parameter. */
  isGiven(name: string): boolean {
    return Boolean(this.given.get(name));
  }

  /** The parameter's value; an empty one counts as unset. */
  get(name: string): string | undefined {
    this.#read.add(name);
    const variable = VARIABLES[name];
    return this.given.get(name) || (variable && this.env(variable)) || undefined;
  }

  /** Like `get`, but throws unless the value is one of those allowed. */
  oneOf<const T extends string>(name: string, allowed: readonly T[]): T | undefined {
    const value = this.get(name)?.trim().toLowerCase();
    if (value === undefined) return undefined;
    const match = allowed.find((each) => each.toLowerCase() === value);
    if (match === undefined) throw this.error(name, `supported values are ${allowed.join(", ")}`);
    return match;
  }

  /** Throws if the parameter is set. */
  forbid(name: string, advice: string): void {
    if (this.get(name) !== undefined) throw this.error(name, `it is not supported; ${advice}`);
  }

  /**
   * Reports an unusable setting that is safe to do without. Variables are often set for other programs, so they only
   * cause a warning.
   *
   * @throws {ConnectionSettingError} if the connection string sets it
   */
  skip(name: string, reason: string): undefined {
    if (this.isGiven(name)) throw this.error(name, reason);
    this.warnings.push(`Ignoring ${VARIABLES[name]}: ${reason}`);
  }

  /** The given parameters that have not been read. */
  unread(): [name: string, value: string][] {
    return [...this.given].filter(([name]) => !this.#read.has(name));
  }

  /** An error that names the parameter, or the variable that supplied it. */
  error(name: string, reason: string): ConnectionSettingError {
    const origin = !this.isGiven(name) && VARIABLES[name] || `${name} in ${this.source}`;
    return new ConnectionSettingError(`Cannot use ${origin}: ${reason}`);
  }
}

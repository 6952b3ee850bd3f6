import { columns, escapedSql, withAllRows } from "../escaped_sql.ts";
import {
  type DriverConnection,
  type DriverPool,
  getConnection,
  idleCount,
  innerPoolOf,
  isPoolFull,
  isWrapped,
  sendStatement,
} from "../drivers/mysql2.ts";

const ofPools = new WeakMap<DriverPool, StartingDatabase>();

/**
 * The database in which a pool's connections start. Its options name it, unless a hook selects another: a listener, or
 * a wrapper of `getConnection`. Only a connection that the application has not used yet can tell that from a stray
 * `USE`.
 */
export class StartingDatabase {
  /** Read once, because `changeUser` rewrites the pool's options in some versions of mysql2. */
  readonly configured: string | undefined;
  readonly #pool: DriverPool;
  /** What a new connection had selected: null if nothing, and undefined until one has been asked. */
  #observed: string | null | undefined;

  private constructor(pool: DriverPool) {
    this.#pool = pool;
    this.configured = pool.config.connectionConfig.database || undefined;
    pool.on?.("connection", (connection) => {
      if (!this.isUnknown || isWrapped(pool)) return;
      // This runs after the application's listeners, and before the pool hands the connection out.
      pool.once!("acquire", () => this.#observe(connection));
    });
  }

  /** Shared by a pool's storages, so that it gets one listener. */
  static of(pool: DriverPool): StartingDatabase {
    if (!ofPools.has(pool)) ofPools.set(pool, new StartingDatabase(pool));
    return ofPools.get(pool)!;
  }

  /** Whether the pool has hooks besides this listener, and no new connection has shown their effect. */
  get isUnknown(): boolean {
    const count = (event: string): number => this.#pool.listenerCount?.(event) ?? 0;
    return this.#observed === undefined && (count("connection") > 1 || count("acquire") > 0 || isWrapped(this.#pool));
  }

  /** Undefined if it is unknown, or if connections start without one. */
  get name(): string | undefined {
    return this.isUnknown ? undefined : this.#observed ?? this.configured;
  }

  /** Takes a connection. A wrapper runs after the listeners, so only its caller can see its effect on a new one. */
  getConnection(): Promise<DriverConnection> {
    const inner = innerPoolOf(this.#pool);
    const isNew = idleCount(inner) === 0 && !isPoolFull(inner);
    const pending = getConnection(this.#pool);
    if (isNew && this.isUnknown) pending.then((connection) => this.#observe(connection), () => {});
    return pending;
  }

  /** Bypasses `select`, so that the name is recorded before anyone handles the reply to a later statement. */
  #observe(connection: DriverConnection): void {
    const statement = withAllRows(escapedSql`select ${columns("database()")}`.text);
    sendStatement(connection, statement).then((rows) => {
      const [[name]] = rows as [[string | null]];
      this.#observed ??= name;
    }).catch(() => {});
  }
}

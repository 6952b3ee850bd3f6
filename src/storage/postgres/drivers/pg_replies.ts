/**
 * Lets the outbox reject a BEGIN or COMMIT that the application sends on a `pg` client. Postgres answers both without
 * an error even if they did not do what their sender expects, and `pg` passes that on as a success.
 */
import { boundariesIn, type Boundary } from "../../connection/boundaries.ts";

/** What is told of a client's queries. Each hook gets the driver's own client. */
export interface QueryHooks<Client> {
  /** Called before each text is sent. */
  onSend(client: Client, text: string): void;
  /** Returns the error for a text that has succeeded, if any. `commands` has the server's tag for each statement. */
  check(client: Client, first: Boundary, commands: readonly unknown[]): Error | undefined;
}

type Query = (...args: unknown[]) => unknown;
type Callback = (error: unknown, result?: unknown) => void;

interface QueryConfig {
  readonly text?: unknown;
  readonly callback?: unknown;
  /** Set on cursors and streams, which report their own outcome. */
  readonly submit?: unknown;
}

const wrappers = new WeakSet<Query>();

/**
 * Wraps the client's `query`, once. Every text is still sent, because only the reply shows what it did: a test library
 * may have replaced it with a savepoint.
 *
 * The wrapper stays for the connection's life, so the hooks must not keep `client`: it may be a guard's proxy, which
 * throws once its transaction has ended.
 */
export function checkReplies<Client extends object>(client: Client, { onSend, check }: QueryHooks<Client>): void {
  // Read by descriptor to get the driver's function even if the client is a guard's proxy.
  const own: Query | undefined = Object.getOwnPropertyDescriptor(client, "query")?.value;
  if (own !== undefined && wrappers.has(own)) return;
  const prototype: { query: Query } = Object.getPrototypeOf(client);

  function query(this: Client, ...args: unknown[]): unknown {
    // Looked up on each call, since tracers and test libraries patch the prototype at any time.
    const send: Query = (...given) => (own ?? prototype.query).apply(this, given);
    const config: QueryConfig = typeof args[0] === "string" ? { text: args[0] } : Object(args[0]);
    if (typeof config.text !== "string") return send(...args);
    onSend(this, config.text);
    const [first] = config.submit ? [] : boundariesIn(config.text);
    if (first === undefined) return send(...args);

    const errorOf = (result: unknown): Error | undefined =>
      check(this, first, [result].flat().map((one) => Object(one).command));
    const checking = (callback: Callback): Callback => (error, result) => {
      const refusal = error ? undefined : errorOf(result);
      return refusal ? callback(refusal) : callback(error, result);
    };
    const index = args.findIndex((argument) => typeof argument === "function");
    if (index >= 0) return send(...args.with(index, checking(args[index] as Callback)));
    if (config.callback) return send(...args.with(0, { ...config, callback: checking(config.callback as Callback) }));
    return (send(...args) as Promise<unknown>).then((result) => {
      const refusal = errorOf(result);
      if (refusal) throw refusal;
      return result;
    });
  }

  wrappers.add(query);
  Reflect.set(client, "query", query);
}

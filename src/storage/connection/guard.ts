/**
 * Wraps a driver's transaction handle so that it throws once the transaction has ended. Otherwise a receiver could keep
 * writing on a connection that already serves another transaction. The lazy queries, cursors and savepoint handles that
 * come from it are wrapped too.
 *
 * The wrapper also refuses SQL that begins or ends a transaction, and reports each statement to the transaction's
 * owner.
 */
import { isDirectInstance, isPromise } from "../../util/realm.ts";
import { boundaryIn, type DatabaseKind, mayChangePrivileges, maySetSavepoint } from "./boundaries.ts";

/** The state that a guarded handle checks before each use, and the hooks it reports to. */
export interface GuardState {
  /** The error message to throw on use, or null while the handle is usable. */
  refusal: string | null;
  /** Default: Postgres. */
  readonly dialect?: DatabaseKind;
  readonly foreignSavepoints: ForeignSavepoints;
  /** Called for each rejected statement, even if user code handles the rejection. */
  failed?(error: unknown): void;
  /** Observes statements that may abort the transaction unnoticed. Absent if the driver detects that itself. */
  readonly observer?: StatementObserver | undefined;
  /** Tracks savepoints opened through the driver. Absent if the driver has no savepoint API. */
  readonly scopes?: SavepointTracker | undefined;
}

/** Whether user code may have set a savepoint, in SQL or through the driver. Shared by all scopes of a transaction. */
export interface ForeignSavepoints {
  wereSet: boolean;
}

/** Decides whether a commit needs verifying, for drivers that ignore the server's response to COMMIT. */
export interface StatementObserver {
  /** A statement was passed to the driver, at any savepoint depth. */
  sent(query: Promise<unknown>): void;
  /** The query became a fragment of another query and never runs by itself. */
  usedAsFragment(query: Promise<unknown>): void;
  /** A savepoint callback started. */
  entered(scope: Promise<unknown>): void;
  /** A savepoint callback threw, not necessarily because a statement failed. */
  threw(error: unknown): void;
  /**
   * The transaction may be aborted: a rollback may have affected other work, or a stream may fail after it resolved.
   */
  markUncertain(): void;
  /** A statement may have changed the role or made the transaction read-only. */
  privilegesChanged(): void;
}

/** Keeps the driver's savepoints from outliving their transaction. */
export interface SavepointTracker {
  /** Tracks the driver's promise for a savepoint, and returns the promise to await. */
  opened<Scope>(scope: Scope): Scope;
  /** Registers a cursor's close function. Call the returned function when the cursor finishes. */
  cursor(close: () => unknown): () => void;
  /** Runs a savepoint's callback; it may never settle once the transaction has ended. */
  runCallback<R>(work: () => R | Promise<R>): Promise<R>;
}

/**
 * Methods that pass a nested handle to a callback. The driver rolls back failures there, so they are not reported. In
 * postgres.js 4, `begin` inside a transaction also sets a savepoint.
 */
const SCOPES: ReadonlySet<PropertyKey> = new Set(["savepoint", "begin"]);

/** Methods that turn a query into a stream. The query resolves when the stream starts. */
const STREAMS: ReadonlySet<PropertyKey> = new Set(["readable", "writable"]);

/** Methods that read a file before sending their query. The transaction must wait for them before it ends. */
const FILES: ReadonlySet<PropertyKey> = new Set(["file"]);

/**
 * Methods that run previously built queries. These are unwrapped first: the driver uses them after the transaction has
 * ended, and a guard throwing inside the driver would crash the process.
 */
const BATCHES: ReadonlySet<PropertyKey> = new Set(["batch"]);

/** Methods that run SQL given as a string, as a template or in an object. */
const RUNNERS: ReadonlySet<PropertyKey> = new Set(["query", "unsafe", "execute", "executeMultiple", "exec", "sql"]);

/**
 * The property through which a proxy returns the lazy query that it wraps. A `WeakMap` would keep each query, and with
 * it the whole transaction, in memory for too long; see "Memory" in docs/contributing/delivery.md.
 */
const WRAPPED_QUERY = Symbol("wrapped query");

/** The proxies that have that property. An application's own proxy must not see or forward it. */
const guardedQueries = new WeakSet<object>();

/** A lazy query starts when one of these methods is first called. */
const PROMISE_METHODS: ReadonlySet<PropertyKey> = new Set(["then", "catch", "finally"]);

// deno-lint-ignore ban-types
type Callable = Function;

/** Throws if the driver would misread the arguments of a call that builds or runs a statement on `client`. */
export type ArgumentCheck = (client: object, args: readonly unknown[]) => void;

/** An {@linkcode ArgumentCheck} for the items that a postgres.js 4 fragment joins. */
type ItemCheck = (items: unknown) => void;

/** Returns a proxy of `client` that checks `state` on every method call and tagged template. */
export function guard<Client extends object>(
  client: Client,
  state: GuardState,
  checkArguments?: ArgumentCheck,
): Client {
  const methods = new Map<PropertyKey, { readonly of: Callable; readonly method: Callable }>();
  const checkItems: ItemCheck | undefined = checkArguments && ((items) => checkArguments(client, [items]));
  const proxy: Client = new Proxy(client, {
    apply(target, self, args) {
      requireUsable(state);
      checkArguments?.(target, args);
      // Only tagged templates run SQL; other calls build query fragments.
      if (args[0]?.raw !== undefined) inspect(args[0].join("?"), state);
      if (args.length > 1) reportFragments(args, state);
      return watchQuery(Reflect.apply(target as unknown as Callable, self, args), state, false, checkItems);
    },
    get(target, property) {
      const value: unknown = Reflect.get(target, property, target);
      if (typeof value !== "function" || property === "constructor") return value;
      const known = methods.get(property);
      if (known?.of === value) return known.method;
      const method = (...args: unknown[]): unknown => {
        requireUsable(state);
        if (RUNNERS.has(property) || FILES.has(property)) checkArguments?.(target, args);
        if (RUNNERS.has(property)) inspect(args[0], state);
        if (BATCHES.has(property) && Array.isArray(args[0])) args[0].forEach((one) => inspect(one, state));
        // The SQL in a file cannot be inspected.
        if (SCOPES.has(property) || FILES.has(property)) state.foreignSavepoints.wereSet = true;
        if (SCOPES.has(property)) {
          const guarded = args.map((arg) => guardCallback(arg, state, checkArguments));
          const scope: unknown = Reflect.apply(value, target, guarded);
          // With concurrent savepoints, rolling back one destroys the other, which then cannot be rolled back.
          if (isPromise(scope)) state.observer?.entered(scope);
          return state.scopes ? state.scopes.opened(scope) : scope;
        }
        const result: unknown = Reflect.apply(value, target, BATCHES.has(property) ? args.map(withoutGuards) : args);
        return result === target ? proxy : watchQuery(result, state, FILES.has(property), checkItems);
      };
      methods.set(property, { of: value, method });
      return method;
    },
  });
  return proxy;
}

/** Returns undefined unless the value is a guarded lazy query. */
function wrappedQueryOf(value: object): Promise<unknown> | undefined {
  return guardedQueries.has(value) ? Reflect.get(value, WRAPPED_QUERY) : undefined;
}

function withoutGuards(argument: unknown): unknown {
  return Array.isArray(argument) ? argument.map((each) => wrappedQueryOf(each) ?? each) : argument;
}

/** Reports queries that are used as fragments, directly or in arrays. */
function reportFragments(args: readonly unknown[], { observer }: GuardState): void {
  for (const argument of args) {
    for (const each of Array.isArray(argument) ? argument : [argument]) {
      const query = wrappedQueryOf(each);
      if (query !== undefined) observer?.usedAsFragment(query);
    }
  }
}

function requireUsable(state: GuardState): void {
  if (state.refusal !== null) throw new TypeError(state.refusal);
}

/**
 * Records savepoints and role changes, and rejects SQL that begins or ends the transaction. Such SQL would commit the
 * work and its acknowledgement early, or silently undo them, and later statements would autocommit.
 */
export function inspect(statement: unknown, { foreignSavepoints, observer, dialect }: GuardState): void {
  // Drivers accept a string, [sql, args], { text } or { sql }.
  const [given] = Array.isArray(statement) ? statement : [statement];
  const { text, sql = text } = (given ?? {}) as { readonly text?: unknown; readonly sql?: unknown };
  const source = String(typeof given === "string" ? given : sql ?? "");
  foreignSavepoints.wereSet ||= maySetSavepoint(source, dialect);
  if (observer !== undefined && mayChangePrivileges(source)) observer.privilegesChanged();
  const what = boundaryIn(source, dialect);
  if (what === undefined) return;
  throw new TypeError(
    `Cannot run "${what}" in this transaction: the outbox begins and ends it; undo a part of it with a savepoint`,
  );
}

/**
 * Wraps a savepoint callback so that its nested handle is guarded too. The driver rolls back if the callback or one of
 * its statements fails. postgres.js 3 would then run the handle's later statements in the enclosing transaction.
 */
function guardCallback(argument: unknown, state: GuardState, checkArguments: ArgumentCheck | undefined): unknown {
  if (typeof argument !== "function") return argument;
  const scope = scopeOf(state);
  let hasFailed = false;
  scope.failed = () => void (hasFailed = true);
  return (handle: object, ...rest: unknown[]): unknown => {
    const work = async (): Promise<unknown> => {
      try {
        const result = argument(guard(handle, scope, checkArguments), ...rest);
        return await (Array.isArray(result) ? Promise.all(result) : result);
      } catch (error) {
        hasFailed = true;
        state.observer?.threw(error);
        throw error;
      } finally {
        if (hasFailed) scope.end();
      }
    };
    return state.scopes ? state.scopes.runCallback(work) : work();
  };
}

/** The guard state inside a savepoint. */
export interface ScopeState extends GuardState {
  /** Invalidates the savepoint's handle, since later statements could no longer be rolled back with it. */
  end(): void;
}

/** Creates the state for a savepoint. Failures inside it are rolled back and do not fail the transaction. */
export function scopeOf(state: GuardState): ScopeState {
  return new Scope(state);
}

class Scope implements ScopeState {
  readonly foreignSavepoints: ForeignSavepoints;
  readonly observer: StatementObserver | undefined;
  readonly scopes: SavepointTracker | undefined;
  readonly #parent: GuardState;
  #ownRefusal: string | null = null;

  constructor(parent: GuardState) {
    this.#parent = parent;
    this.foreignSavepoints = parent.foreignSavepoints;
    this.observer = parent.observer;
    this.scopes = parent.scopes;
  }

  get refusal(): string | null {
    return this.#ownRefusal ?? this.#parent.refusal;
  }

  end(): void {
    this.#ownRefusal = "Cannot use this transaction: its savepoint has ended";
  }
}

/** Reports a query's rejection, and keeps a lazy query guarded until it starts. */
function watchQuery(
  result: unknown,
  state: GuardState,
  readsFile: boolean,
  checkItems: ItemCheck | undefined,
): unknown {
  if (!isPromise(result)) return result;
  state.observer?.sent(result);
  // The native `then` does not start a lazy query. Without a `failed` hook, the observer's handler is enough.
  if (state.observer === undefined || state.failed) {
    Promise.prototype.then.call(result, undefined, (error) => state.failed?.(error));
  }
  return isDirectInstance(result, Promise) ? result : guardLazyQuery(result, state, readsFile, checkItems);
}

function guardLazyQuery<Query extends Promise<unknown>>(
  query: Query,
  state: GuardState,
  readsFile: boolean,
  checkItems: ItemCheck | undefined,
): Query {
  const proxy: Query = new Proxy(query, {
    get(target, property) {
      if (property === WRAPPED_QUERY) return target;
      const value: unknown = Reflect.get(target, property, target);
      if (typeof value !== "function" || property === "constructor") return value;
      return (...args: unknown[]): unknown => {
        if (state.refusal !== null && PROMISE_METHODS.has(property)) {
          // Use the native method: the query's own would start it and leave the rejection unhandled.
          const plain: Callable = Reflect.get(Promise.prototype, property);
          return Reflect.apply(plain, Promise.reject(new TypeError(state.refusal)), args);
        }
        requireUsable(state);
        if (property === "join") checkItems?.(args[0]);
        if (STREAMS.has(property)) state.observer?.markUncertain();
        const result: unknown = Reflect.apply(value, target, args);
        if (readsFile && isRunning(target)) state.scopes?.opened(target);
        if (isIterable(result)) return guardCursor(result, state);
        return result === target ? proxy : result;
      };
    },
  });
  guardedQueries.add(proxy);
  return proxy;
}

/** Whether a query was started; one that was not never settles. */
function isRunning(query: Promise<unknown>): boolean {
  return (query as { readonly executed?: unknown }).executed === true;
}

function isIterable(value: unknown): value is AsyncIterable<unknown> {
  return typeof value === "object" && value !== null && !isPromise(value) && Symbol.asyncIterator in value;
}

/**
 * Guards a cursor. An open cursor holds the connection, so an abandoned one would block the commit, and one started
 * after the commit could run in another transaction.
 */
function guardCursor(cursor: AsyncIterable<unknown>, state: GuardState): AsyncIterable<unknown> {
  return {
    [Symbol.asyncIterator]() {
      const iterator = cursor[Symbol.asyncIterator]();
      let ended: (() => void) | undefined;
      const close = (): unknown => iterator.return?.();
      return {
        async next() {
          if (state.refusal !== null) close();
          requireUsable(state);
          ended ??= state.scopes?.cursor(close);
          const step = await iterator.next();
          if (step.done) ended?.();
          // These rows were in flight when the transaction ended and closed its cursors.
          else if (state.refusal !== null) close();
          return step;
        },
        async return() {
          ended?.();
          await close();
          return { done: true, value: undefined };
        },
      };
    },
  };
}

/** One server of a database cluster. */
export interface DatabaseNode {
  /** Crashes the server, also if it is frozen. */
  kill(): Promise<void>;
  /** Suspends the server until disposal. Its connections stay open, and the kernel still accepts new ones. */
  freeze(): Disposable;
  /** Shuts the server down cleanly, and starts it. */
  restart(): Promise<void>;
}

/** One way for an application to reach a cluster. */
export interface Route {
  /** Names it in failures, and prefixes the tables of the application that uses it. */
  readonly name: string;
  readonly driver: "postgres3" | "postgres" | "mysql2";
  readonly url: string;
}

export type Row = Record<string, unknown>;

/** What the application and the checker need of a cluster. Disposal stops its servers and removes their data. */
export interface Database extends AsyncDisposable {
  readonly routes: readonly Route[];
  /** The table or view that also holds the deliveries that have succeeded. */
  readonly allDeliveries: string;
  /** Runs a statement on the primary, over a new connection that owed has no part in. */
  query(sql: string): Promise<Row[]>;
  /** The full name of a table of the application on this route. */
  table(route: Route, name: string): string;
}

/** A cluster whose roles the scenarios change themselves. */
export interface DatabaseCluster extends Database {
  readonly primary: DatabaseNode;
  /** The other servers, in the order of the URL if it lists them. */
  readonly followers: readonly DatabaseNode[];
  /** What a relay logs while commits wait for the followers. */
  readonly withoutFollowers: RegExp;
  /** What `owed check` reports then. */
  readonly findingWithoutFollowers: string;
  /** Moves the primary's role to a follower, without losing a commit. */
  switchOver(): Promise<void>;
  /** Replaces a primary that is dead, frozen or cut off, and resolves once the new one accepts writes. */
  failOver(old: DatabaseNode): Promise<void>;
  /** Lets the primary commit without its first follower. */
  dropFollower(): Promise<void>;
  /** Waits until every server is a member again, after some were frozen or restarted. */
  recover(): Promise<void>;
}

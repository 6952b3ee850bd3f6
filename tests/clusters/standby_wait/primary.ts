/** A private Postgres server whose synchronous standby a test can take away. */
import postgres from "postgres3";
import { availablePostgresVersion } from "../../support/postgres_binaries.ts";
import { type PostgresServer, startPostgres } from "../../support/postgres_server.ts";
import { type OpenStorage, postgresSetups, runOn } from "../../support/postgres_setups.ts";
import { waitFor } from "../../support/wait_for.ts";

/** Each driver, with the pools that a storage makes for itself. */
export const OWN_POOLS: readonly string[] = Object.keys(postgresSetups).filter((name) => name.startsWith("a factory"));

/** The setup of the tests in which the driver does not matter. */
export const MAIN_SETUP = "a factory of postgres.js 4";

/** Disposal stops the server. */
export class Primary implements AsyncDisposable {
  readonly server: PostgresServer;
  /** A superuser whose own commits never wait. */
  readonly admin: postgres.Sql;
  readonly #canary: postgres.Sql;
  #schemaCount = 0;

  private constructor(server: PostgresServer) {
    this.server = server;
    this.admin = postgres(server.url, { max: 2, connection: { synchronous_commit: "local" }, onnotice: () => {} });
    this.#canary = postgres(server.url, { max: 1, connection: { application_name: "canary" }, onnotice: () => {} });
  }

  static async start(): Promise<Primary> {
    const primary = new Primary(await startPostgres(availablePostgresVersion(18), "replicated"));
    await primary.admin`create table canary (id int)`;
    return primary;
  }

  /** Opens a storage on a new, migrated schema, which also has a table `work` for handlers. */
  async open(setup: string = MAIN_SETUP): Promise<{ readonly storage: OpenStorage; readonly schema: string }> {
    const schema = `outbox_${++this.#schemaCount}`;
    const storage = postgresSetups[setup]!(this.server.url, schema);
    await storage.migrate();
    await this.admin.unsafe(`create table ${schema}.work (id int primary key, runs int default 1)`);
    return { storage, schema };
  }

  /** Resolves once commits wait. */
  async loseStandby(): Promise<void> {
    await this.setStandbyNames("absent");
    // The checkpointer applies the setting some time after the sessions do, and only a commit shows that it has.
    await waitFor(async () => {
      let hasCommitted = false;
      const inserting = this.#canary`insert into canary values (1)`.then(() => hasCommitted = true);
      const release = () =>
        this.admin`
          select pg_cancel_backend(pid) from pg_stat_activity
          where application_name = 'canary' and wait_event = 'SyncRep'`;
      let hasWaited = false;
      await waitFor(async () => hasCommitted || (hasWaited = (await release()).length > 0), { what: "the canary" });
      await inserting;
      return hasWaited;
    }, { what: "commits to wait" });
  }

  /** Lets the waiting commits finish, as the standby's return would. */
  async endWait(): Promise<void> {
    await this.setStandbyNames("");
    await waitFor(async () => await this.waitingCommits() === 0, { what: "the commits to finish" });
  }

  /** Ends the wait on disposal, so that a failed test can still stop its workers. */
  endingWait(): AsyncDisposable {
    return { [Symbol.asyncDispose]: () => this.endWait() };
  }

  async setStandbyNames(names: string): Promise<void> {
    await this.admin.unsafe(`alter system set synchronous_standby_names = '${names}'`);
    await this.admin`select pg_reload_conf()`;
    const isApplied = async () =>
      (await this.admin`show synchronous_standby_names`)[0]!.synchronous_standby_names === names;
    await waitFor(isApplied, { what: "the setting to apply" });
  }

  waitingCommits(): Promise<number> {
    return this.count("pg_stat_activity where wait_event = 'SyncRep'");
  }

  /** Waits until a statement that matches the regular expression waits for the standby. */
  async untilWaiting(statement: string): Promise<void> {
    const waiting = `pg_stat_activity where wait_event = 'SyncRep' and query ~* '${statement}'`;
    await waitFor(() => this.count(waiting), { what: `${statement} to wait for the standby` });
  }

  /** Takes the standby away from inside a transaction, whose commit `untilCommitWaits` then tells from any other. */
  async loseStandbyIn(client: unknown): Promise<void> {
    await runOn(client, "set local application_name = 'watched'");
    await this.loseStandby();
  }

  async untilCommitWaits(): Promise<void> {
    const waiting = "pg_stat_activity where wait_event = 'SyncRep' and application_name = 'watched'";
    await waitFor(() => this.count(waiting), { what: "the commit to wait for the standby" });
  }

  /** Counts the visible rows of a table, which a condition may follow. */
  async count(rows: string): Promise<number> {
    const [row] = await this.admin.unsafe(`select count(*)::int as count from ${rows}`);
    return row!.count;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.admin.end({ timeout: 1 }), this.#canary.end({ timeout: 1 })]);
    await this.server[Symbol.asyncDispose]();
  }
}

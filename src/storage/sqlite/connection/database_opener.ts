import { logger } from "../../../util/log.ts";
import type { DatabaseLocation, SqliteClient } from "../drivers/client.ts";
import { type ErrorTranslator, fileGone, fileReplaced } from "../drivers/errors.ts";
import { retryWhileBusy } from "./retry.ts";
import { FileIdentity } from "./file_identity.ts";
import { sharedByClient, sharedByFile, type SharedState } from "./write_queue.ts";

/** An opened database. */
export interface OpenedDatabase<Tx> {
  readonly client: SqliteClient<Tx>;
  readonly location: DatabaseLocation;
  /** The write queue and listeners that all of this process's storages on the database share. */
  readonly shared: SharedState;
  /** Ends this storage's use of `shared`. */
  readonly release: () => void;
  /** Identifies the opened file; undefined for in-memory and remote databases. */
  file: FileIdentity | undefined;
}

/** How long to try switching a busy file to WAL mode. The next process that opens it tries again. */
const WAL_SWITCH_TIMEOUT_MS = 500;

const log = logger(["storage", "sqlite"]);

/** Opens a database, and reopens it when its file is replaced. */
export class DatabaseOpener<Tx> {
  readonly #makeClient: () => SqliteClient<Tx>;
  readonly #errors: ErrorTranslator;
  #client: SqliteClient<Tx> | undefined;
  #opened: Promise<OpenedDatabase<Tx>> | undefined;

  constructor(makeClient: () => SqliteClient<Tx>, errors: ErrorTranslator) {
    this.#makeClient = makeClient;
    this.#errors = errors;
  }

  /** The driver, created on first use. */
  get client(): SqliteClient<Tx> {
    return this.#client ??= this.#makeClient();
  }

  /** Determines whether the database is in memory, a file or remote. Writes nothing. */
  async locate(): Promise<DatabaseLocation> {
    return this.#errors.location ??= await retryWhileBusy(
      () => this.client.locate(),
      this.#errors.timeoutError("open"),
    );
  }

  /** Opens the database once. Failures are not cached. */
  open(): Promise<OpenedDatabase<Tx>> {
    this.#opened ??= this.#open().catch((error) => {
      this.#opened = undefined;
      throw error;
    });
    return this.#opened;
  }

  async #open(): Promise<OpenedDatabase<Tx>> {
    try {
      const client = this.client;
      const location = await this.locate();
      const file = fileIdentityOf(location);
      if (location.kind === "file") await this.#useWriteAheadLog(client);
      const { shared, release } = location.kind === "file"
        ? sharedByFile(location.path)
        : { shared: sharedByClient(client.identity), release: () => {} };
      return { client, location, shared, release, file };
    } catch (error) {
      throw this.#errors.translateError("open", error);
    }
  }

  /** Switches the file to WAL mode for good. If that fails, readers and writers block each other, but still work. */
  async #useWriteAheadLog(client: SqliteClient<Tx>): Promise<void> {
    const query = () => client.read({ sql: "pragma journal_mode", args: [] });
    const [row] = await retryWhileBusy(query, this.#errors.timeoutError("open"));
    if (String(Object.values(row ?? {})[0]).toLowerCase() === "wal") return;
    // Unlike a prepared statement, a failed script leaves no unfinished statement on the connection.
    const change = () => client.script("pragma journal_mode = wal");
    await retryWhileBusy(change, this.#errors.timeoutError("open"), { timeoutMs: WAL_SWITCH_TIMEOUT_MS }).catch(
      () => {},
    );
  }

  /**
   * Periodically checks that the file is still at its path. A replacement is opened once this process has no open
   * transaction.
   *
   * @throws {DatabaseUnreachable} while the file is missing, because writes to it would be lost
   */
  async checkFile(opened: OpenedDatabase<Tx>): Promise<OpenedDatabase<Tx>> {
    if (!opened.file?.needsCheck || opened.shared.queue.isHeldByCaller) return opened;
    const status = opened.file.check();
    if (status === "gone") throw fileGone(this.#errors.address);
    if (status === "replaced") await opened.shared.queue.run(() => this.reopenIfReplaced(opened));
    return opened;
  }

  /** Reconnects if the file was replaced. The caller must hold the queue and have no open transaction. */
  async reopenIfReplaced(opened: OpenedDatabase<Tx>): Promise<void> {
    const status = opened.file?.check();
    if (status === "gone") throw fileGone(this.#errors.address);
    if (status !== "replaced") return;
    log.warn("the file {address} was replaced by another one, which is used from now on", {
      address: this.#errors.address,
    });
    // Identify the file before opening it, so that the next check notices a second replacement in between.
    opened.file = fileIdentityOf(opened.location);
    opened.client.reconnect();
    await this.#useWriteAheadLog(opened.client);
  }

  /**
   * Throws if the file was moved, deleted or replaced. Called just before COMMIT.
   *
   * Another process can still replace the file between this check and COMMIT, or right after it: SQLite cannot lock a
   * path. The check also misses a file overwritten in place (by `cp`) and a removed `-wal` file.
   */
  assertSameFile({ file }: OpenedDatabase<Tx>): void {
    const status = file?.check();
    if (status === "gone") throw fileGone(this.#errors.address);
    if (status === "replaced") throw fileReplaced(this.#errors.address);
  }

  /** Throws if the file was moved or deleted. */
  assertFileExists({ file }: OpenedDatabase<Tx>): void {
    if (file?.check() === "gone") throw fileGone(this.#errors.address);
  }

  /** Releases the shared state and, if requested, closes the client. */
  async close(closesClient: boolean): Promise<void> {
    const opened = await this.#opened?.catch(() => undefined);
    if (opened && closesClient) await opened.shared.queue.run(() => Promise.resolve(opened.client.close()));
    opened?.release();
    this.#opened = undefined;
    if (closesClient) this.#client = undefined;
  }
}

function fileIdentityOf(location: DatabaseLocation): FileIdentity | undefined {
  return location.kind === "file" ? new FileIdentity(location.path) : undefined;
}

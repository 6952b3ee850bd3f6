import type { mysqlStorage } from "../storage/mysql/mod.ts";
import { missingDriverAdvice } from "../util/install_command.ts";
import { UsageError } from "./exit_codes.ts";
import { parseMysqlUrl } from "./mysql_url.ts";
import { printNotice } from "./output.ts";

const PROBE_TIMEOUT_MS = 5000;

type PoolFactory = Extract<Parameters<typeof mysqlStorage>[0], (options: never) => unknown>;

/** The parts of mysql2/promise that the command uses. */
interface Driver {
  createPool(options: object): ReturnType<PoolFactory>;
  createConnection(options: object): Promise<{ end(): Promise<void> }>;
}

/** How the command connects to MySQL. */
export interface MysqlTarget {
  readonly connect: PoolFactory;
  /** The server and the database, without secrets. */
  readonly address: string;
}

/** Makes the pool factory for `DATABASE_URL`. Connects only if `probesTls` is set and TLS is optional. */
export async function mysqlTarget(text: string, probesTls: boolean): Promise<MysqlTarget> {
  const { options, isTlsOptional, address } = parseMysqlUrl(text);
  const driver = await loadDriver(address);
  let { ssl } = options;
  if (probesTls && isTlsOptional && await lacksTls(driver, options)) {
    printNotice("owed: the server has no TLS; connecting without it, as ssl-mode=PREFERRED allows");
    ssl = undefined;
  }
  const connect: PoolFactory = (limits) => {
    try {
      return driver.createPool({ ...options, ssl, ...limits });
    } catch (error) {
      throw new UsageError(`Cannot use DATABASE_URL: mysql2 rejects a parameter: ${(error as Error).message}`);
    }
  };
  return { connect, address };
}

async function loadDriver(address: string): Promise<Driver> {
  try {
    // The cast hides the import from type checkers and from JSR, which would give the library a copy of its own.
    // Bundlers still include the package if it is installed, and accept its absence inside `try`.
    return (await import("mysql2/promise" as string)).default;
  } catch (cause) {
    throw new Error(`Cannot open ${address}: ${missingDriverAdvice("mysql2")}`, { cause });
  }
}

async function lacksTls(driver: Driver, options: object): Promise<boolean> {
  try {
    await (await driver.createConnection({ connectTimeout: PROBE_TIMEOUT_MS, ...options })).end();
    return false;
  } catch (error) {
    // The command's own connection reports any other error.
    return (error as { code?: unknown }).code === "HANDSHAKE_NO_SSL_SUPPORT";
  }
}

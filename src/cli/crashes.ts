import process from "node:process";
import { codeOf, isConnectionLoss } from "../storage/postgres/drivers/errors.ts";
import { errorType, logger, LogThrottle } from "../util/log.ts";
import { isError } from "../util/realm.ts";
import { exitCodes } from "./exit_codes.ts";
import { printNotice } from "./output.ts";
import { redactSecrets } from "./secrets.ts";

/**
 * Ignores the uncaught errors of postgres.js, which writes to a closed socket from its own callback when the server
 * disconnects during a transaction. The storage recovers by replacing the pool. Any other uncaught error leaves the
 * process in an unknown state, so it exits.
 */
export function surviveDriverCrashes(): Disposable {
  const logThrottle = new LogThrottle();
  const handle = (error: unknown) => {
    if (isDriverCrash(error)) {
      logger(["relay"])[logThrottle.level("crash", "warn")](
        "postgres.js lost a connection and threw {error}; the relay continues",
        {
          error: errorType(error),
        },
      );
      return;
    }
    const detail = isError(error) && error.stack !== undefined ? error.stack : String(error);
    printNotice(`owed: uncaught error: ${redactSecrets(detail)}`.split("\n"));
    process.exit(exitCodes.failed);
  };
  process.on("uncaughtException", handle);
  // The driver also rejects: some runtimes make its callbacks async, and it never awaits a new connection's type query.
  process.on("unhandledRejection", handle);
  return {
    [Symbol.dispose]() {
      process.off("uncaughtException", handle);
      process.off("unhandledRejection", handle);
    },
  };
}

const RUNTIME_FRAME = /\b(ext|node|native|internal):|\(native\)|<anonymous>\)?$/;
const DRIVER_FRAME = /\bpostgres\b.*[\\/]src[\\/]\w+\.js:/;
/** The queries that postgres.js sends on a new connection and never awaits. */
const STARTUP_QUERY = /^\s*(select b\.oid, b\.typarray\s|show transaction_read_only;)/;
const SOCKET_CODES: readonly unknown[] = ["ECONNRESET", "ECONNREFUSED", "EPIPE", "ETIMEDOUT", "ECONNABORTED"];

/**
 * Whether postgres.js or a socket without a listener raised the error where no caller could catch it. A failed query is
 * the fault of the code that did not await it. Other errors are judged by the innermost frame outside the runtime.
 */
export function isDriverCrash(error: unknown): boolean {
  if (!isError(error)) return false;
  if ("query" in error) return STARTUP_QUERY.test(String(error.query));
  const frames = (error.stack ?? "").split("\n").filter((line) => /^\s+at /.test(line));
  const innermost = frames.find((frame) => !RUNTIME_FRAME.test(frame));
  if (innermost === undefined) return SOCKET_CODES.includes((error as { code?: unknown }).code);
  if (!DRIVER_FRAME.test(innermost) || codeOf(error) === "CONNECTION_ENDED") return false;
  // The driver also throws when it is misused, and passes on the server's errors.
  return isConnectionLoss(error) || error.name !== "PostgresError" && innermost.includes("connection.js:");
}

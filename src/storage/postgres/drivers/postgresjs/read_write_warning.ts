/**
 * Before 4.4, postgres.js checks `target_session_attrs=read-write` against `default_transaction_read_only`, which is off
 * on a hot standby. So it connects to standbys too, and some writes fail on a healthy cluster.
 *
 * The value is not replaced with `primary`, because that would stop skipping a primary that was made read-only.
 */
import { logger } from "../../../../util/log.ts";
import { THIS_PROCESS, warnOnce } from "../../../../util/once.ts";
import type { ParsedOptions } from "./types.ts";
import { isAtLeastVersion44 } from "./versions.ts";

const log = logger(["storage", "postgres"]);

/** Warns once for each database. It needs a transaction, because a client of 4.4 looks like one of 4.3. */
export function warnIfStandbysAccepted(options: ParsedOptions, transaction: unknown): void {
  const { target_session_attrs, host = [], port, database = "" } = options;
  if (target_session_attrs !== "read-write" || host.length < 2 || isAtLeastVersion44(transaction)) return;
  // Sorted, because a later pool may list the hosts in another order.
  const hosts = host.map((name, index) => `${name}:${port?.[index] ?? 5432}`).sort().join();
  warnOnce(THIS_PROCESS, "standbys accepted", `${hosts}/${database}`, () => {
    log.warn(
      "this version of postgres.js accepts a standby for target_session_attrs=read-write, so writes to {hosts} can " +
        "fail. Set target_session_attrs=primary, or upgrade to postgres.js 4.4 or later",
      { hosts },
    );
  });
}

/** Stores many reminders at once, to measure what cancelling by key reads. */

/** Events numbered from `first`, each with one delivery to the receiver `remind`. */
export interface Reminders {
  readonly first: number;
  readonly count: number;
  /** Cancelled rows are the most costly history, because Postgres keeps them in the table of the owed ones. */
  readonly status: "pending" | "cancelled";
  /** The key of all these events. Default: `user-N` for each. */
  readonly key?: string;
}

/** The statements that insert them. `prefix` precedes a table's name, as in `owed.` or `owed_`. */
export function insertReminders(
  dialect: "postgres" | "sqlite" | "mysql",
  prefix: string,
  { first, count, status, key }: Reminders,
): string[] {
  const list = JSON.stringify(Array.from({ length: count }, (_, n) => first + n));
  const numbers = {
    postgres: `generate_series(${first}, ${first + count - 1}) n`,
    sqlite: `(select value as n from json_each('${list}'))`,
    mysql: `json_table('${list}', '$[*]' columns (n int path '$')) listed`,
  }[dialect];
  const isPostgres = dialect === "postgres";
  const id = `concat('00000000-0000-7000-8000-', 100000000000 + n)${isPostgres ? "::uuid" : ""}`;
  const timeOf = (ms: number): string => isPostgres ? `to_timestamp(${ms / 1000})` : `${ms}000`;
  const [now, due] = [timeOf(Date.now()), timeOf(Date.now() + 86_400_000)];
  return [
    `insert into ${prefix}events (id, name, version, ${
      dialect === "mysql" ? "`key`" : "key"
    }, payload, occurred_at, recorded_at)
      select ${id}, 'users.signed_up', 1, ${key ? `'${key}'` : "concat('user-', n)"}, '{}', ${now}, ${now}
      from ${numbers}`,
    `insert into ${prefix}deliveries (event_id, receiver_key, target, target_digest, status, max_attempts,
        owed_since, available_at, due_at, completed_at)
      select ${id}, 'remind', '', ${isPostgres ? "null" : "x''"}, '${status}', 5,
        ${now}, ${due}, ${due}, ${status === "pending" ? "null" : now}
      from ${numbers}`,
  ];
}

/** The reads whose SQL is the same on every backend, apart from names and encodings. */
import type { PortableQueries } from "./queries.ts";

/** How a backend spells the parts of a read. */
export interface ReadDialect {
  /** The quoted name of a table. */
  table(name: "receivers" | "consumers_seen"): string;
  /** A table `d` and a `where` that select the owed deliveries through an index. */
  readonly owedRows: string;
  /** A select list, in the form that the backend's runner decodes. */
  columns(...expressions: string[]): string;
  /** Encodes a time for `Runner.instant`. */
  instant(column: string): string;
  /** Makes a text column sort by its bytes. */
  bytewise(column: string): string;
}

/** The text of each portable read. None has parameters. */
export function portableReads(dialect: ReadDialect): Record<keyof PortableQueries, string> {
  const { table, owedRows, columns, instant, bytewise } = dialect;
  return {
    countFailing: `select ${columns("d.receiver_key", "count(*)")}
      from ${owedRows} and d.status = 'failed' group by d.receiver_key`,
    announced: `select ${columns("r.receiver_key", "r.app", "r.release", instant("r.last_seen"))}
      from ${table("receivers")} r order by r.receiver_key, r.app, r.release`,
    seenConsumers: `select ${columns("s.consumer", "s.topic", "s.version", instant("s.last_seen"))}
      from ${table("consumers_seen")} s order by ${bytewise("s.consumer")}, ${bytewise("s.topic")}, s.version`,
  };
}

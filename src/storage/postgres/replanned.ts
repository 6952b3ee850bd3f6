/**
 * Makes Postgres plan a prepared statement on each execution, for the tables' current sizes. A cached plan that was
 * made for a small table scans it, however much it grows, until the next ANALYZE.
 *
 * `plan_cache_mode` would affect the application's statements, and an unprepared statement costs postgres.js a round
 * trip. So this adds a CTE that is planned but never run. Knowing the parameter, the planner discards it; in a generic
 * plan it costs about 50,000, which rules that plan out and stays below the JIT threshold.
 *
 * @param text Returned unchanged if it has no text parameter.
 */
export function replanned(text: string): string {
  const [parameter] = /\$\d+::text\b(?!\[)/.exec(text) ?? [];
  if (parameter === undefined || text.includes("generic_cost as")) return text;
  const unused = `generic_cost as materialized (select from generate_series(1, 5000000) where ${parameter} < ''),
never_run as (table generic_cost)`;
  const [start] = /^\s*with( recursive)?\s/.exec(text) ?? [];
  return start === undefined ? `with ${unused} ${text}` : `${start}${unused}, ${text.slice(start.length)}`;
}

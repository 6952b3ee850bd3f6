import type { History } from "./run.ts";

/** Describes a run up to `until`, a line for each event. */
export function timeline(history: History, { statements = false, until = Infinity } = {}): string[] {
  const lines: [at: number, text: string][] = [];
  for (const { at, worker, method, rows } of statements ? history.statements : []) {
    lines.push([at, `  ${worker.name} ${method} ${rows ?? ""}`]);
  }
  for (const [{ everyMs, backToBack, count }, all] of Map.groupBy(history.deliveries, ({ load }) => load)) {
    const pace = backToBack ? "back to back" : everyMs ? `every ${everyMs} ms` : "at once";
    lines.push([all[0]!.dueAt, `${all[0]!.name} is due, the first of ${count} fired ${pace}`]);
  }
  for (const { start, end, worker, isEager, deliveries } of history.calls) {
    const names = deliveries.map(({ name }) => name).join(" ");
    lines.push([
      start,
      `${worker.name} runs ${names}${isEager ? " eagerly" : ""} until ${end < Infinity ? end : "the end"}`,
    ]);
  }
  for (const { start, end, delivery } of history.deferrals) lines.push([start, `${delivery.name} defers until ${end}`]);
  for (const { start, end, subject } of history.pauses) {
    lines.push([start, `${JSON.stringify(subject)} is paused until ${end}`]);
  }
  for (const { name, end } of history.workers) if (end < Infinity) lines.push([end, `${name} crashes`]);
  return lines.filter(([at]) => at <= until).sort(([a], [b]) => a - b)
    .map(([at, text]) => `${String(at).padStart(6)} ${text}`);
}

import { configure, getTextFormatter, type LogRecord } from "@logtape/logtape";

const format = getTextFormatter({ timestamp: "time", level: "full", value: (value) => String(value) });

let dashboardUrl: string | undefined;

/**
 * Takes over the library's log. By default, a failure is printed with a command that inspects it, but no other process
 * can open the demo's in-memory database. Nothing is printed before `printFailures`, so the past hour stays silent.
 */
export function configureLog(): Promise<void> {
  return configure({
    sinks: { print },
    loggers: [
      { category: "owed", sinks: ["print"], lowestLevel: "warning" },
      { category: ["logtape", "meta"], sinks: [] },
    ],
  });
}

/** Prints warnings and errors from now on, each with a link to its page in the dashboard. */
export function printFailures(url: string): void {
  dashboardUrl = url;
}

function print(record: LogRecord): void {
  if (dashboardUrl === undefined) return;
  const { delivery } = record.properties;
  const page = delivery === undefined ? "failures" : `delivery&id=${delivery}`;
  console.error(`${format(record).trimEnd()}. See ${dashboardUrl}?page=${page}`);
}

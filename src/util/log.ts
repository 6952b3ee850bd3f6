import process from "node:process";
import { getConfig, getLogger, inspectLogger, type Logger } from "@logtape/logtape";
import { printRecord, type Properties } from "./console_log.ts";
import { escapeControls } from "./escape.ts";
import { currentOutboxName } from "./outbox_name.ts";
import { realTimers } from "./clock.ts";

export type { Logger } from "@logtape/logtape";
export { errorType } from "./error_type.ts";

/**
 * Returns a LogTape logger for `["owed", ...category]`. The library never configures LogTape. Until the application
 * does so for this category, warnings and errors are printed to stderr. Records name the current outbox.
 */
export function logger(category: readonly string[]): Logger {
  return wrap(getLogger(["owed", ...category]), {}, withProse);
}

/** Like {@linkcode logger}, for `ctx.log`. The application's values stay out of the template, so sinks can redact them. */
export function contextLogger(category: readonly string[]): Logger {
  return wrap(getLogger(["owed", ...category]), {});
}

/** `with` returns a new object, so LogTape's own loggers, which other copies share, are not changed. */
function wrap(base: Logger, bound: Properties, rewrite?: typeof withProse): Logger {
  const log = base.with(bound);
  for (const level of ["debug", "info", "warn", "error"] as const) {
    const send = log[level] as (...args: unknown[]) => unknown;
    log[level] = (...args: unknown[]): never => {
      const outbox = currentOutboxName();
      // Also in the message, because text formatters omit properties.
      if (outbox !== undefined && typeof args[0] === "string") args[0] = `[${outbox}] ${args[0]}`;
      if ((level === "warn" || level === "error") && !isCovered(base)) {
        printRecord(level, String(args[0]), { ...bound, ...args[1] as Properties });
      }
      if (rewrite && typeof args[0] === "string") args[0] = rewrite(args[0], args[1] as Properties | undefined);
      return send.apply(outbox === undefined ? log : base.with({ ...bound, outbox }), args) as never;
    };
  }
  return Object.assign(log, { with: (more: Properties) => wrap(base, { ...bound, ...more }, rewrite) });
}

/** The properties that hold a part of a sentence or a command, and not a value such as a name. */
const PROSE: ReadonlySet<string> = new Set([
  ...["action", "advice", "because", "cause", "cycle", "fate", "next", "reason", "receivers", "refusal", "remedy"],
  ...["response", "warning", "what", "who", "why", "work"],
  ...["check", "command", "migrate", "option", "repair", "rolesCommand", "statement"],
]);

/**
 * Writes prose into the template, because LogTape's formatters quote each value and escape the quotes inside it. Text
 * with a control character stays a value, so that they escape it.
 */
function withProse(template: string, properties: Properties = {}): string {
  return template.replaceAll(/\{(\w+)\}/g, (placeholder, name: string) => {
    const text = PROSE.has(name) && properties[name];
    if (typeof text !== "string" || text !== escapeControls(text)) return placeholder;
    // LogTape does not unescape a template that has no opening brace.
    return text.includes("}") && !text.includes("{") ? placeholder : text.replaceAll(/[{}]/g, "$&$&");
  });
}

/** Whether the application has decided where this logger's records go, even if that is nowhere. */
export function isCovered(log: Logger): boolean {
  // Not `getConfig()`, which misses the configuration of another copy of LogTape, such as JSR's.
  return log.isEnabledFor("fatal") || inspectLogger(log.category).loggers.some(({ configured }) => configured);
}

/** The CLI's LogTape configuration, whose only sink is stderr. */
let stderrConfig: unknown;

/** Records that the current LogTape configuration writes only to stderr. */
export function markConfigAsStderr(): void {
  stderrConfig = getConfig();
}

/** Whether this logger's records go to a terminal, and to no file, pipe or sink of the application. */
export function writesOnlyToTerminal(log: Logger): boolean {
  return process.stderr?.isTTY === true && (!isCovered(log) || getConfig() === stderrConfig);
}

/** Whether the application has configured LogTape, for any category. */
export function isLoggingSetUp(): boolean {
  // A CommonJS or bundled application loads another copy of LogTape, which shares its loggers but not `getConfig()`.
  return getConfig() !== null || [["owed"], ["logtape", "meta"]].some((name) => getLogger(name).isEnabledFor("fatal"));
}

const THROTTLE_INTERVAL_MS = 1000;

/** Allows one log line per cause per second, so an outage does not log once per delivery. */
export class LogThrottle {
  readonly #lastAt = new Map<string, number>();

  /** Returns `level`, or "debug" for a throttled repeat. */
  level<Level extends "warn" | "error">(cause: string, level: Level): Level | "debug" {
    const now = realTimers.now();
    if (now - (this.#lastAt.get(cause) ?? -Infinity) < THROTTLE_INTERVAL_MS) return "debug";
    this.#lastAt.set(cause, now);
    return level;
  }
}

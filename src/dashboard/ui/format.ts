const NUMBER = new Intl.NumberFormat("en-US");
const UNITS = [["d", 86_400_000], ["h", 3_600_000], ["m", 60_000], ["s", 1000]] as const;

/** Formats `1,000`. */
export function formatCount(count: number): string {
  return NUMBER.format(count);
}

/** Formats `1 delivery`, `2 deliveries` or `2 keys`. */
export function plural(count: number, noun: string): string {
  const text = formatCount(count);
  return `${text} ${text === "1" ? noun : `${noun.replace(/(?<![aeiou])y$/, "ie")}s`}`;
}

/** Formats `2026-01-31 14:30:00 UTC`. */
export function formatTime(at: Date): string {
  return at.toISOString().replace("T", " ").replace(/\.\d+Z$/, " UTC");
}

/** Formats a duration in its two largest units, such as `4m 12s`. */
export function formatDuration(ms: number): string {
  const [major, minor] = UNITS.filter(([, size]) => size <= ms);
  if (!major) return `${Math.max(0, Math.floor(ms))}ms`;
  const rest = minor ? Math.floor(ms % major[1] / minor[1]) : 0;
  return `${Math.floor(ms / major[1])}${major[0]}${rest ? ` ${rest}${minor![0]}` : ""}`;
}

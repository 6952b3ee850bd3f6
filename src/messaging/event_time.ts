import { parseTimestamp } from "../util/instant.ts";

const MONTHS = ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];
const MONTH = `(?<month>${MONTHS.join("|")})[a-z]*`;
/** Dates whose day and month cannot be confused: 2026/3/4, 4 March 2026 and March 4, 2026. */
const DATES = [
  /^(?<year>\d{4})[-/](?<month>\d\d?)[-/](?<day>\d\d?)$/,
  new RegExp(`^(?:[a-z]+ )?(?<day>\\d\\d?)[ -]${MONTH}[ -](?<year>\\d{4})$`),
  new RegExp(`^(?:[a-z]+ )?${MONTH} (?<day>\\d\\d?) (?<year>\\d{4})$`),
];
// A name after an offset, as in "+0100 CET" or "GMT+0100 (Central European Time)", only repeats it.
const TIME = / (\d\d?)(:\d\d(?::[\d.]+)?)(?: ?([ap])m)?(?: ?(?:gmt|utc)?([+-][\d:]+)(?: [a-z]+| \(.*\))?| ?([a-z]+))?/;
/** The zone names of RFC 5322, other than GMT. */
const ZONES: Readonly<Record<string, string>> = {
  ut: "z",
  edt: "-04",
  est: "-05",
  cdt: "-05",
  cst: "-06",
  mdt: "-06",
  mst: "-07",
  pdt: "-07",
  pst: "-08",
};
const MAX_LENGTH = 128;

/**
 * Parses a message's time: ISO 8601, or a form that languages print by default. A time without a zone is UTC. Returns
 * undefined for an ambiguous or impossible time, where `new Date()` would guess.
 */
export function parseEventTime(text: string): Date | undefined {
  return parseTimestamp(text) ?? (text.length > MAX_LENGTH ? undefined : parsePrinted(text));
}

function parsePrinted(printed: string): Date | undefined {
  const text = printed.toLowerCase().replace(/[\s,]+/g, " ").trim();
  const [time = "", hour = "0", rest = ":00", half, offset, zone = ""] = TIME.exec(text) ?? [];
  const date = DATES.map((form) => form.exec(text.replace(time, ""))?.groups).find(Boolean);
  if (date === undefined) return undefined;
  const pad = (value: unknown): string => String(value).padStart(2, "0");
  const day = `${date.year}-${pad(MONTHS.indexOf(date.month!) + 1 || date.month)}-${pad(date.day)}`;
  const hours = half === undefined ? hour : Number(hour) % 12 + (half === "p" ? 12 : 0);
  return parseTimestamp(`${day} ${pad(hours)}${rest}${offset ?? ZONES[zone] ?? zone}`);
}

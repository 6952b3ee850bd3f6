import assert from "node:assert/strict";
import { configure, type LogRecord } from "@logtape/logtape";

/** What the library logged. */
export class Logs {
  readonly records: LogRecord[] = [];

  /** The lines of a level, as a sink would print them. */
  lines(level: LogRecord["level"], category?: string): string[] {
    return this.records
      .filter((record) => record.level === level && (category === undefined || record.category[1] === category))
      .map((record) => record.message.map(String).join(""));
  }

  /** The warnings and errors, each after its level. A retry's random delay reads `N`, and a location is left out. */
  problems(category?: string): string[] {
    return this.records
      .filter((record) => ["warning", "error"].includes(record.level))
      .filter((record) => category === undefined || record.category[1] === category)
      .map(({ level, message }) => `${level}: ${message.map(String).join("")}`)
      .map((line) => line.replace(/retried in( [\d.]+ (ms|s|min|h|d)\b)+/, "retried in N s"))
      .map((line) => line.replace(/(?<=Error) at [\w.-]+:\d+(?=\))/, ""));
  }

  /** The properties of the first record whose message includes this text. */
  propertiesOf(text: string): LogRecord["properties"] {
    const record = this.records.find(({ message }) => message.map(String).join("").includes(text));
    assert.ok(record, `Nothing was logged with "${text}"`);
    return record.properties;
  }

  /** Everything that any sink could print. */
  get everything(): string {
    return this.records.map((record) => `${record.message.map(String).join("")} ${shown(record.properties)}`).join(
      "\n",
    );
  }
}

function shown(properties: Record<string, unknown>): string {
  return Object.entries(properties).map(([name, value]) => `${name}=${String(value)}`).join(" ");
}

/** Records from now on, instead of whatever recorded before. */
export async function recordLogs(): Promise<Logs> {
  const logs = new Logs();
  await configure({
    sinks: { record: (record) => void logs.records.push(record) },
    loggers: [
      { category: "owed", sinks: ["record"], lowestLevel: "debug" },
      { category: ["logtape", "meta"], sinks: [], lowestLevel: "fatal" },
    ],
    reset: true,
  });
  return logs;
}

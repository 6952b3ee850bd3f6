import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { after, before, describe, it } from "node:test";
import { causedBy } from "../../../mod.ts";
import { commandNames } from "../../../src/cli/command_names.ts";
import { app, relay } from "../../support/cli/command.ts";
import { type Shop, shop } from "../../support/cli/shop.ts";
import { readText } from "../../support/source_files.ts";
import { temporaryFile } from "../../support/databases.ts";
import { findPages } from "../../support/doc_pages.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { replayQueries } from "../../../src/operations/replay/queries.ts";
import { heartbeatQueries } from "../../../src/storage/sql/queries/heartbeats.ts";

/** A command in a page, and the JSON that it is said to print. */
interface Printed {
  readonly page: string;
  readonly line: string;
  readonly json: unknown;
}

const pages = findPages("docs/operations/*.md", "docs/reference/*.md").map((page) => ({ page, text: readText(page) }));

const printed: readonly Printed[] = pages.flatMap(({ page, text }) =>
  [...text.matchAll(/^```(.*)\n([\s\S]*?)^```$/gm)].filter(([, language]) => language === "console")
    .flatMap(([, , fence]) =>
      fence!.split(/^\$ /m).slice(1).flatMap((part) => {
        const [, line, output] = /^((?:.*\\\n)*.*)\n([\s\S]*)$/.exec(part)!;
        // In a pipeline, the last command produces the output.
        const [last] = line!.split(" | ").slice(-1);
        return /^[[{]/.test(output!) && last!.startsWith("owed ")
          ? [{ page, line: last!, json: JSON.parse(output!) }]
          : [];
      })
    )
);

/** The subcommand to run for each command group. */
const verbs: Readonly<Record<string, readonly string[]>> = { messages: ["dead"] };

/** Applications for commands that the shop does not support. */
const apps: Readonly<Record<string, string>> = { unblock: "ordered" };

describe("documented JSON output", () => {
  let given: Shop;
  let ran: Record<string, readonly string[]>;
  before(async () => {
    given = await shop(temporaryFile());
    const [first, , third] = await given.fire(3);
    await given.command("run", "--limit", "2");
    await causedBy(first!, () => given.fire(1));
    const { storage } = given.outbox;
    const claimed = await backendOf(storage).claim({
      worker: "w",
      receivers: [{ key: "note", leaseMs: 60_000 }],
      limit: 1,
    });
    const settlement = { kind: "retryAt", delayMs: 60_000, error: "Error: busy" } as const;
    await backendOf(storage).settle(claimed.map(({ fence }) => ({ fence, settlement })));
    // Another application registers a receiver, which produces a finding.
    await backendOf(storage).announce({ app: "app", release: "2", receivers: ["elsewhere"] });
    const delivery = { receiverKey: "note", target: "acme", maxAttempts: 1, orderKey: null, dueAt: null };
    const later = { ...delivery, eventId: third!, dueInMs: 3_600_000 };
    await backendOf(storage).queries(replayQueries).reopen([{ eventId: third!, deliveries: [later] }]);
    const report = {
      kind: "relay",
      host: "h",
      app: "",
      release: "",
      version: "1",
      slots: 1,
      busySlots: 0,
      publishing: 0,
    };
    const lists = { lanes: ["default"], receivers: [], running: [], waits: [], suspended: [], heldTargets: [] };
    await backendOf(storage).queries(heartbeatQueries).write("w", JSON.stringify({ ...report, ...lists }), 3_600_000);
    const before = given.url.replace(/^file:/, "").replace(/\.db$/, "") + ".json";
    const { stdout } = await given.command("catalogue", "--json");
    await writeFile(before, stdout.replaceAll("cli.noted", "cli.gone"));
    ran = {
      "run": ["--once"],
      "status": [],
      "workers": [],
      "deliveries": ["--limit", "1"],
      "targets": [],
      "retry": ["--dry-run"],
      "erase": ["--event-id", third!, "--dry-run"],
      "failed": [],
      "dead": [],
      "events": [],
      "show": [first!],
      "pause": ["--receiver", "note", "--dry-run"],
      "resume": ["--receiver", "note"],
      "requeue": ["--dry-run"],
      "dismiss": ["--status", "dead", "--reason", "a test", "--dry-run"],
      "unblock": ["walk", "a key", "--dry-run"],
      "replay": [first!, "--dry-run"],
      "cancel": ["--event", "cli.noted", "--reason", "a test", "--dry-run"],
      "backfill": ["--receiver", "note", "--dry-run"],
      "prune": ["--dry-run"],
      "quiet": ["--within", "1ms"],
      "check": [],
      "messages": [],
      "catalogue": ["--against", before],
    };
  });
  after(() => given[Symbol.asyncDispose]());

  const named = (line: string) => commandNames.find((name) => line.startsWith(`owed ${name} `)) ?? "run";

  it("exists for every command that prints JSON", () => {
    const without = Object.keys(ran).filter((name) => !printed.some(({ line }) => named(line) === name));
    assert.deepEqual(without, [], "Show in its page what it prints");
    const silent = ["migrate", "completion"];
    assert.deepEqual(commandNames.filter((name) => !(name in ran) && !silent.includes(name)), [], "Run it here too");
  });

  for (const { page, line, json } of printed) {
    it(`${page}: ${line.split("\n")[0]}`, async () => {
      const name = named(line);
      const { stdout, stderr } = await relay(
        [name, ...verbs[name] ?? [], app(apps[name] ?? "function"), ...ran[name]!],
        {
          env: { DATABASE_URL: given.url },
        },
      );
      assert.ok(stdout !== "", stderr);
      assert.deepEqual(differences(json, JSON.parse(stdout)), [], stdout);
    });
  }
});

/** Paths at which two documents have different keys or kinds of values; null may stand for any. */
function differences(said: unknown, real: unknown, path = ""): string[] {
  if (said === null || real === null) return [];
  if (Array.isArray(said) && Array.isArray(real)) {
    if (said.length > 0 && real.length > 0) return differences(said[0], real[0], `${path}[]`);
    return said.length === real.length ? [] : [`${path}: one of the two lists is empty`];
  }
  if (typeof said !== typeof real || Array.isArray(said) !== Array.isArray(real)) return [`${path}: another kind`];
  if (typeof said !== "object") return [];
  const [a, b] = [said as Record<string, unknown>, real as Record<string, unknown>];
  return [
    ...Object.keys(a).filter((key) => !(key in b)).map((key) => `${path}.${key} is not printed`),
    ...Object.keys(b).filter((key) => !(key in a)).map((key) => `${path}.${key} is not in the page`),
    ...Object.keys(a).filter((key) => key in b).flatMap((key) => differences(a[key], b[key], `${path}.${key}`)),
  ];
}

/** Checks that each command still prints the JSON keys of its sample in the reference. */
import { writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { catalogue, listDeliveries } from "@owed/outbox";
import { commandHost, type Ended } from "../../../support/cli/command.ts";
import { temporaryFile } from "../../../support/databases.ts";
import * as app from "../app.ts";
import { openStorage, releasedDatabase } from "../databases.ts";
import { BASELINE } from "../releases.ts";
import { captures, type Manual, sections } from "./manual.ts";
import { presence, type Results } from "./verdict.ts";

const APP = fileURLToPath(new URL("../app.ts", import.meta.url));

/** The samples name the rows of another database, so these arguments replace theirs. */
const ARGUMENTS: Record<string, string> = {
  run: "APP --once",
  catalogue: "catalogue APP --against CATALOGUE",
  deliveries: "deliveries APP --limit 1",
  quiet: "quiet APP --within 1ms",
  show: "show APP CAUSE",
  retry: "retry APP --receiver failed",
  requeue: "requeue APP --receiver dead",
  dismiss: "dismiss APP --receiver dead --reason test --yes",
  unblock: "unblock APP blocked customer-7 --dry-run",
  messages: "messages dead APP",
  pause: "pause APP --receiver pending --dry-run",
  resume: "resume APP --lane default",
  cancel: "cancel APP --event order.placed --reason test --yes",
  replay: "replay APP ORDER --yes",
  backfill: "backfill APP --receiver pending --since 2020-01-01 --yes",
  prune: "prune APP --yes",
  erase: "erase APP --key customer-7 --yes",
};

export async function checkJsonOutput(manual: Manual): Promise<Results> {
  const samples = sections(manual.pages.get("docs/reference/cli.md")!, 3)
    .flatMap(({ heading: name, text }) =>
      captures(text, /^\$ owed .*--json.*\n([^`]+)```/gm).map((json) => ({ name, json }))
    )
    // A relay would leave no failed delivery for the others to show.
    .sort((a, b) => Number(a.name === "run") - Number(b.name === "run"));
  const outputs = await runOnRecording(samples.map(({ name }) => `${ARGUMENTS[name] ?? `${name} APP`} --json`));

  return new Map(samples.flatMap(({ name, json }, index) => {
    const subject = `JSON of ${name}`;
    const { code, stdout, stderr } = outputs[index]!;
    // Exit code 3 reports a finding, and comes with the usual output.
    if (code !== 0 && code !== 3) return [[subject, `the command ends with exit code ${code}: ${stderr}`]];
    const keysIn = (text: string) => keyPaths(JSON.parse(text)).map((path) => `${subject} ${path}`);
    return [[subject, null], ...presence(keysIn(json), keysIn(stdout))];
  }));
}

/** Runs the command lines, one after the other, on the baseline's libSQL database. */
async function runOnRecording(lines: readonly string[]): Promise<Ended[]> {
  await using database = await releasedDatabase(BASELINE.release, "libsql");
  await using outbox = app.outbox(openStorage("libsql", database.url));
  await outbox.storage.migrate();
  await using earlier = temporaryFile("catalogue.json");
  // A field that has since been removed gives `--against` something to report.
  writeFileSync(earlier.path, JSON.stringify(catalogue(outbox)).replaceAll('"note"', '"remark"'));
  const [cause] = (await listDeliveries(outbox, { receivers: ["controlled.remind"] })).deliveries;
  const [order] = (await listDeliveries(outbox, { receivers: ["dead"] })).deliveries;
  const values: Record<string, string> = { APP, CAUSE: cause!.eventId, ORDER: order!.eventId, CATALOGUE: earlier.path };

  await using host = commandHost({ DATABASE_URL: database.url });
  return await Promise.all(lines.map((line) => host.relay(line.split(" ").map((word) => values[word] ?? word))));
}

/** Paths such as `groups.example.error`. The items of an array share its path. */
function keyPaths(value: unknown): string[] {
  if (Array.isArray(value)) return value.flatMap(keyPaths);
  if (typeof value !== "object" || value === null) return [];
  return Object.entries(value).flatMap(([key, inner]) => [key, ...keyPaths(inner).map((path) => `${key}.${path}`)]);
}

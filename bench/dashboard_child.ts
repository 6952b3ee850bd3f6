/** Loads one page of the dashboard or runs one command, and then prints its median time and the peak memory. */
import process from "node:process";
import { createOutbox } from "../mod.ts";
import { relay } from "../relay.ts";
import { createDashboard } from "../src/dashboard/mod.ts";
import { connect } from "./harness/databases.ts";
import { peakMegabytes } from "./harness/peak_memory.ts";
import { median } from "./harness/statistics.ts";
import { RECEIVERS } from "./harness/stored_rows.ts";

const [url, kind, text, rounds = "1"] = process.argv.slice(2) as [string, "page" | "command", string, string?];
await using db = await connect(url);
await using outbox = createOutbox({ storage: db.storage, receivers: RECEIVERS });
const dashboard = createDashboard(outbox, { authorize: () => ({ actor: "bench" }) });

async function load(query: string): Promise<number> {
  const response = await dashboard(new Request(`http://localhost/${query}`));
  await response.text();
  const location = response.headers.get("location");
  return location ? await load(location) : response.status;
}

// A server has connected before its first page.
if (kind === "page") await load("?page=workers");
const times: number[] = [];
while (times.length < Number(rounds)) {
  const start = performance.now();
  console.log(
    await (kind === "page"
      ? load(`?page=${text}`)
      : relay(text.split(" "), { load: () => Promise.resolve({ outbox }) })),
  );
  times.push(performance.now() - start);
}
console.log(JSON.stringify({ ms: median(times), megabytes: peakMegabytes() }));

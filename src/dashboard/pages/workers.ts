import { type ListedWorker, listWorkers, workerStateOf } from "../../operations/monitor/workers.ts";
import type { PageContext } from "../request.ts";
import { badge, card, code, type Content, empty, link, muted, table, time } from "../ui/components.ts";
import type { Page } from "../ui/layout.ts";

const COLUMNS = {
  Worker: "",
  State: "",
  Host: "wide",
  Release: "wide",
  Serves: "wide",
  "Slots in use": "number wide",
  Publishing: "number wide",
  Heartbeat: "number",
};

/** The relays and consumers that send heartbeats, lost ones first. */
export async function workersPage(context: PageContext): Promise<Page> {
  const workers = await listWorkers(context.outbox);
  const body = workers === null
    ? empty(
      "The heartbeats cannot be read",
      "Run the migrations, and grant this role select on the table heartbeats.",
    )
    : workers.length === 0
    ? empty("No heartbeats", "A worker appears five seconds after it starts.")
    : table(COLUMNS, workers.map((worker) => cellsOf(context, worker)));
  return {
    title: "Workers",
    section: "workers",
    kind: "live",
    subtitle: "A worker is lost after 20 seconds without a heartbeat, and stays listed for an hour.",
    body: card("Relays and consumers", body),
  };
}

function cellsOf(context: PageContext, worker: ListedWorker): Content[] {
  const { app, release, version, consumer, lanes, topics } = worker;
  return [
    code(worker.worker),
    badge(workerStateOf(worker)),
    worker.host,
    [`${app} ${release} `, muted(`owed ${version}`)],
    consumer === null
      ? [muted("lanes "), lanes.join(", ")]
      : [muted("consumer "), link(consumer, "messages", { consumer }), `: ${topics.join(", ")}`],
    `${worker.busySlots} of ${worker.slots}`,
    worker.publishing ?? muted("–"),
    time(context, context.nowMs - worker.heartbeatAgeMs),
  ];
}

import { object } from "@optique/core/constructs";
import { message } from "@optique/core/message";
import type { InferValue } from "@optique/core/parser";
import { type ListedWorker, listWorkers, workerStateOf } from "../../operations/monitor/workers.ts";
import { type Command, defineCommand, exampleFooter, printResult, withApp } from "../command.ts";
import { exitCodes } from "../exit_codes.ts";
import { appArgument, jsonOption } from "../options.ts";
import { printNotice } from "../output.ts";
import { formatTable } from "../table.ts";
import { formatAge } from "../../util/duration.ts";

const parser = object({ app: appArgument(), json: jsonOption() });

/** `owed workers [APP]`. */
export const workersCommand: Command = defineCommand("workers", parser, {
  brief: message`List running and lost relays and consumers.`,
  description: message`Lists each relay and consumer with its host, release, lanes, slots in use, messages being \
published and last heartbeat. One that has sent no heartbeat for 20 seconds is lost, and stays listed for an hour.`,
  footer: exampleFooter(["owed workers ./shop/outbox.ts", "check that a deployment has replaced every relay"]),
}, execute);

async function execute({ app, json }: InferValue<typeof parser>): Promise<number> {
  return await withApp({ app, fallback: "tables" }, async ({ outbox }) => {
    const workers = await listWorkers(outbox);
    if (workers === null) {
      printNotice("owed: cannot read the heartbeats; grant this role select on the table heartbeats");
      return exitCodes.failed;
    }
    await printResult(json, { workers }, (width) => textOf(workers, width));
    return exitCodes.ok;
  });
}

function textOf(workers: readonly ListedWorker[], width: number | undefined): string[] {
  if (workers.length === 0) return ["No relay or consumer has sent a heartbeat."];
  return formatTable(
    ["worker", "state", "host", "release", "serves", "slots", "publishing", "heartbeat"],
    workers.map((one) => [
      one.worker,
      workerStateOf(one),
      one.host,
      one.release || "-",
      one.consumer === null ? `lanes ${one.lanes.join(", ")}` : `consumer ${one.consumer}`,
      `${one.busySlots}/${one.slots}`,
      String(one.publishing ?? "-"),
      `${formatAge(one.heartbeatAgeMs / 1000)} ago`,
    ]),
    { width, shrinks: [4, 2] },
  );
}

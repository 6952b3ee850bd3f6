import type { Core } from "../../core.ts";
import type { BlockedKeys } from "../../storage/contract/ordered.ts";
import type { HealthRecord } from "../monitor/queries.ts";
import { owedCommand } from "../../util/command_line.ts";
import { blockedKeys } from "../monitor/health.ts";
import { countOf, deliveriesAre, type Finding } from "./finding.ts";

/** Finds the deliveries that need an operator: dead ones, those behind them, and orphaned ones. */
export async function undeliveredFindings(
  core: Pick<Core, "storage" | "registry">,
  health: HealthRecord,
): Promise<Finding[]> {
  const findings = health.orphaned > 0 ? [orphanedFinding(health)] : [];
  if (health.dead === 0) return findings;
  const blocked = [...(await blockedKeys(core)).values()].filter(({ keys }) => keys > 0);
  return [...findings, deadFinding(health), ...blocked.map(blockedKeysFinding)];
}

function deadFinding({ dead, receivers }: HealthRecord): Finding {
  const some = receivers.filter((one) => one.dead > 0);
  const counts = some.map((one) => `"${one.receiverKey}" (${one.dead})`);
  return {
    id: "W005",
    level: "info",
    what: `${deliveriesAre(dead)} dead, for ${counts.join(", ")}`,
    hint: `See the errors with \`${owedCommand("dead")}\`, fix their cause, then run ` +
      `\`${owedCommand("requeue", ...some.map(({ receiverKey }) => ["--receiver", receiverKey] as const))}\`. ` +
      `If they should never run, use \`${dismissCommand("dead")}\``,
  };
}

// The keys are left out, because they may be personal data and findings end up in build logs.
function blockedKeysFinding({ receiverKey, keys }: BlockedKeys): Finding {
  return {
    id: "W010",
    level: "info",
    what: `receiver "${receiverKey}" has ${countOf(keys, "ordering key")} blocked by a dead delivery`,
    hint: `Fix the cause and run \`${owedCommand("requeue", ["--receiver", receiverKey])}\`, which retries all ` +
      `its dead deliveries, or unblock the keys that \`${owedCommand("status")}\` lists`,
  };
}

function orphanedFinding({ orphaned, receivers }: HealthRecord): Finding {
  const counts = receivers.filter((one) => one.orphaned > 0).map((one) => `"${one.receiverKey}" (${one.orphaned})`);
  return {
    id: "W011",
    level: "info",
    what: `${deliveriesAre(orphaned)} orphaned, for ${counts.join(", ")}`,
    hint: "If they are still needed, deploy a release that lists the receiver. " +
      `Otherwise use \`${dismissCommand("orphaned")}\``,
  };
}

function dismissCommand(status: "dead" | "orphaned"): string {
  return owedCommand("dismiss", ["--status", status], ["--reason", "not needed"]);
}

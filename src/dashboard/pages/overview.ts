import { html } from "hono/html";
import { recentActivity } from "../../operations/summaries/activity.ts";
import { countMessages } from "../../operations/messages/list_messages.ts";
import { summarizeReceivers, withGaps } from "../../operations/summaries/receivers.ts";
import { listWorkers } from "../../operations/monitor/workers.ts";
import type { PageContext } from "../request.ts";
import { backlogStats, countLink, gapBanner, obstacleBanners, oldestAge, pauseBanners } from "../ui/backlog.ts";
import { blockedKeyBanners } from "../ui/blocked_keys.ts";
import { activityCharts, chartPeriodOf, sparkline } from "../ui/charts.ts";
import { badge, card, empty, link, table } from "../ui/components.ts";
import { blockedConsumerBanners, consumersTable, unprocessedLink } from "../ui/consumers.ts";
import { plural } from "../ui/format.ts";
import type { Page } from "../ui/layout.ts";
import { currentGapReports } from "../../operations/missed/report.ts";

const COLUMNS = {
  Receiver: "",
  State: "",
  Oldest: "number",
  Owed: "number wide",
  Failed: "number wide",
  Dead: "number wide",
  Scheduled: "number wide",
  Activity: "number wide",
};

/** The backlog, recent activity and all receivers, unhealthy ones first. */
export async function overviewPage(context: PageContext): Promise<Page> {
  const { outbox, core, nowMs, fields } = context;
  const period = chartPeriodOf(context);
  const [activity, receivers, consumers, workers, gaps] = await Promise.all([
    recentActivity(core.storage, nowMs, period),
    summarizeReceivers(core, nowMs),
    countMessages(outbox),
    listWorkers(outbox),
    currentGapReports(core),
  ]);
  const lost = workers?.filter(({ isLost }) => isLost).length ?? 0;
  const { healthy = [], unhealthy = [] } = Object.groupBy(
    receivers.map((summary) => withGaps(summary, gaps)),
    ({ condition }) => condition === "healthy" ? "healthy" : "unhealthy",
  );
  const rows = [...unhealthy, ...healthy].map((receiver) => {
    const key = receiver.receiverKey;
    return [
      link(key, "receiver", { key, period: fields.period }),
      badge(receiver.condition),
      oldestAge(context, receiver),
      countLink(receiver.owed, "owed", key),
      countLink(receiver.failing, "failed", key, "warn"),
      countLink(receiver.dead, "dead", key, "bad"),
      countLink(receiver.scheduled, "scheduled", key),
      sparkline(activity, key),
    ];
  });
  const receiversTable = rows.length > 0
    ? table(COLUMNS, rows)
    : empty("No durable receivers", "List them in createOutbox.");
  return {
    title: "Overview",
    section: "overview",
    kind: "live",
    subtitle: [
      unhealthy.length === 0
        ? "No receiver needs attention."
        : `${plural(unhealthy.length, "receiver")} ${unhealthy.length === 1 ? "needs" : "need"} attention.`,
      unprocessedLink(consumers),
    ],
    body: [
      lost > 0 && html`
        <div class="banner bad leading">
          <p>${plural(lost, "worker")} ${lost === 1 ? "is" : "are"} lost.</p>
          ${link("See workers", "workers")}
        </div>
      `,
      backlogStats(context, receivers),
      pauseBanners(context, receivers),
      await blockedKeyBanners(context, receivers),
      await blockedConsumerBanners(context, consumers),
      await obstacleBanners(context, receivers),
      gaps.map(gapBanner),
      html`<div class="${rows.length > 0 && "leading"}">${card("Receivers", receiversTable)}</div>`,
      consumersTable(consumers),
      activityCharts(activity, "overview"),
    ],
  };
}

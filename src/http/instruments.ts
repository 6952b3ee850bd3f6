import { Histogram, type MetricFamily, NumberMetric } from "./prometheus.ts";

const DURATION_BUCKETS = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300];
const LAG_BUCKETS = [0.01, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300, 900, 3600, 21_600, 86_400];

/** Delivery gauges, labelled by receiver. */
export interface Backlog {
  readonly owed: NumberMetric;
  readonly scheduled: NumberMetric;
  readonly claimed: NumberMetric;
  readonly lapsed: NumberMetric;
  readonly dead: NumberMetric;
  readonly orphaned: NumberMetric;
}

/** Inbox gauges, labelled by consumer. */
export interface Inboxes {
  readonly parked: NumberMetric;
  readonly dead: NumberMetric;
  readonly gaps: NumberMetric;
}

/** All metrics. Keep in sync with docs/reference/metrics.md. */
export interface Instruments {
  readonly fired: NumberMetric;
  readonly deliveries: NumberMetric;
  readonly duration: Histogram;
  readonly lag: Histogram;
  readonly leasesLost: NumberMetric;
  readonly ticks: NumberMetric;
  readonly lastSuccess: NumberMetric;
  readonly stalled: NumberMetric;
  readonly relays: NumberMetric;
  readonly backlog: Backlog;
  readonly oldestOwed: NumberMetric;
  readonly blockedKeys: NumberMetric;
  readonly paused: NumberMetric;
  readonly missed: NumberMetric;
  readonly messages: NumberMetric;
  readonly inboxes: Inboxes;
  readonly consumerSeen: NumberMetric;
  readonly up: NumberMetric;
  readonly gaugesAge: NumberMetric;
  readonly buildInfo: NumberMetric;
}

/** Creates the instruments, and appends them to `registry`. */
export function createInstruments(registry: MetricFamily[]): Instruments {
  const register = <M extends MetricFamily>(metric: M): M => {
    registry.push(metric);
    return metric;
  };
  const counter = (name: string, help: string, labelNames: string[]) =>
    register(new NumberMetric(name, "counter", help, labelNames));
  const gauge = (name: string, help: string, labelNames: string[] = []) =>
    register(new NumberMetric(name, "gauge", help, labelNames));
  const byReceiver = (name: string, help: string) => gauge(name, help, ["receiver"]);
  const byConsumer = (name: string, help: string) => gauge(name, help, ["consumer"]);
  const histogram = (name: string, help: string, buckets: number[]) =>
    register(new Histogram(name, help, ["receiver"], buckets));
  return {
    fired: counter("owed_events_fired_total", "Events that this process fired and that were committed.", ["event"]),
    deliveries: counter("owed_deliveries_total", "Attempts that ended in this process, by outcome.", [
      "receiver",
      "outcome",
    ]),
    duration: histogram("owed_attempt_duration_seconds", "How long receivers ran.", DURATION_BUCKETS),
    lag: histogram("owed_delivery_lag_seconds", "Delay between a delivery's due time and its start.", LAG_BUCKETS),
    leasesLost: counter("owed_leases_lost_total", "Attempts whose claim was lost before their outcome was recorded.", [
      "receiver",
    ]),
    ticks: counter("owed_relay_loop_ticks_total", "Heartbeats of the relay's loops.", ["loop"]),
    lastSuccess: gauge(
      "owed_relay_last_success_timestamp_seconds",
      "Time of this process's last successful claim query; 0 before the first.",
    ),
    stalled: byReceiver("owed_relay_stalled", "1 while this process fails to start due deliveries despite free slots."),
    relays: gauge("owed_serving_relays", "Working relays, in any process, that serve the receiver.", [
      "receiver",
      "lane",
    ]),
    backlog: {
      owed: byReceiver("owed_deliveries_owed", "Deliveries that are due or running."),
      scheduled: byReceiver("owed_deliveries_scheduled", "Deliveries that are owed and scheduled for later."),
      claimed: byReceiver("owed_deliveries_claimed", "Owed deliveries that run under a live lease."),
      lapsed: byReceiver("owed_deliveries_lapsed", "Owed deliveries whose lease has lapsed without an outcome."),
      dead: byReceiver("owed_deliveries_dead", "Deliveries that are out of attempts."),
      orphaned: byReceiver("owed_deliveries_orphaned", "Deliveries to a receiver that no process lists."),
    },
    oldestOwed: byReceiver(
      "owed_oldest_owed_age_seconds",
      "How long the oldest owed delivery has been owed; 0 when nothing is.",
    ),
    blockedKeys: byReceiver("owed_blocked_keys", "Keys of an ordered receiver that wait behind a dead delivery."),
    paused: byReceiver("owed_paused", "1 while the receiver or its lane is paused, otherwise 0."),
    missed: byReceiver("owed_events_missed", "Events of the past week whose firing process did not list the receiver."),
    messages: counter(
      "owed_messages_total",
      "Messages that consumers of this process received or retried, by outcome.",
      ["consumer", "topic", "outcome"],
    ),
    inboxes: {
      parked: byConsumer("owed_messages_parked", "Messages that await a retry, or their key's turn."),
      dead: byConsumer("owed_messages_dead", "Messages that a consumer failed to process."),
      gaps: byConsumer(
        "owed_messages_gaps",
        "Messages whose claim lapsed after processing started, with no recorded outcome.",
      ),
    },
    consumerSeen: gauge(
      "owed_consumer_seen_timestamp_seconds",
      "When the consumer last announced that it reads this version of the topic.",
      ["consumer", "topic", "version"],
    ),
    up: gauge("owed_up", "1 if the database gauges could be read in time, otherwise 0."),
    gaugesAge: gauge("owed_gauges_age_seconds", "How long ago the database gauges were read."),
    buildInfo: gauge("owed_build_info", "Always 1; the labels identify the build.", [
      "version",
      "app",
      "release",
      "storage",
      "runtime",
    ]),
  };
}

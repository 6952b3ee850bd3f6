# Run with: promtool test rules alerts_test.yml
# Each series has one value a minute: 1x4 is five ones, and `stale` ends a series.
rule_files: [alerts.yml]

tests:
  - name: a lane without a relay alerts, despite healthy outboxes and failed scrapes
    interval: 1m
    input_series:
      - series: owed_serving_relays{job="owed", outbox="eu", lane="slow", receiver="mail"}
        values: 0 0 stale 0 0 stale 0
      - series: owed_serving_relays{job="owed", outbox="eu", lane="slow", receiver="print"}
        values: 1x10
      - series: owed_serving_relays{job="owed", outbox="us", lane="slow", receiver="mail"}
        values: 1 1 1 1 0 0 0
    alert_rule_test:
      - alertname: OwedRelayGone
        eval_time: 6m
        exp_alerts:
          - exp_labels: { job: owed, outbox: eu, lane: slow, severity: critical }
            exp_annotations:
              summary: A receiver in lane slow of eu has no working relay
              description: Start a relay that serves the lane and lists all its receivers. If one runs, read its log.

  - name: a relay that stops claiming alerts, and a process that only fires does not
    interval: 1m
    input_series:
      - series: owed_relay_last_success_timestamp_seconds{instance="hung"}
        values: 1x10
      - series: owed_relay_loop_ticks_total{instance="hung", loop="deliver"}
        values: 1x10
      - series: owed_relay_last_success_timestamp_seconds{instance="healthy"}
        values: 0+60x10
      - series: owed_relay_loop_ticks_total{instance="healthy", loop="deliver"}
        values: 1+60x10
      - series: owed_relay_last_success_timestamp_seconds{instance="web"}
        values: 0x10
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="OwedNotClaiming", alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - { labels: '{instance="hung"}', value: 1 }

  - name: missing and old gauges alert, and slow ones do not
    interval: 1m
    input_series:
      - series: owed_up{outbox="down"}
        values: 0x10
      - series: owed_up{outbox="hung"}
        values: 1 0x9
      - series: owed_gauges_age_seconds{outbox="hung"}
        values: 0+60x10
      - series: owed_up{outbox="slow"}
        values: 0x10
      - series: owed_gauges_age_seconds{outbox="slow"}
        values: 62x10
    promql_expr_test:
      - expr: count by (alertname, outbox) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="OwedGaugesMissing", outbox="down"}', value: 1 }
          - { labels: '{alertname="OwedGaugesMissing", outbox="hung"}', value: 1 }

  - name: an outbox that disappears alerts, named or not, and one that moves does not
    interval: 1m
    input_series:
      - series: owed_up{job="shop", instance="a", outbox="eu"}
        values: 1 stale
      - series: owed_up{job="shop", instance="a", outbox="us"}
        values: 1 stale
      - series: owed_up{job="shop", instance="b", outbox="us"}
        values: _ _ 1x8
      - series: owed_up{job="billing", instance="c"}
        values: 1 stale
      - series: owed_up{job="search", instance="d"}
        values: 1x10
    promql_expr_test:
      - expr: count by (job, outbox) (ALERTS{alertname="OwedOutboxGone", alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - { labels: '{job="shop", outbox="eu"}', value: 1 }
          - { labels: '{job="billing"}', value: 1 }

  - name: a process that has never answered alerts, unless its job has no outbox
    interval: 1m
    input_series:
      - series: up{job="owed-eu", instance="a"}
        values: 0x10
      - series: up{job="shop", instance="b"}
        values: 0x10
      - series: up{job="shop", instance="c"}
        values: 1x10
      - series: owed_up{job="shop", instance="c"}
        values: 1x10
      - series: up{job="node", instance="d"}
        values: 0x10
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="OwedProcessDown", alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - { labels: '{instance="a"}', value: 1 }
          - { labels: '{instance="b"}', value: 1 }

  - name: a Prometheus that scrapes no outbox alerts
    interval: 1m
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="OwedMetricsMissing"}', value: 1 }

  - name: a backlog alerts once, however many processes report it
    interval: 1m
    input_series:
      - series: owed_oldest_owed_age_seconds{job="shop", instance="a", receiver="mail"}
        values: 0+60x10
      - series: owed_oldest_owed_age_seconds{job="shop", instance="b", receiver="mail"}
        values: 0+60x10
    alert_rule_test:
      - alertname: OwedBehind
        eval_time: 5m
        exp_alerts: []
      - alertname: OwedBehind
        eval_time: 6m
        exp_alerts:
          - exp_labels: { job: shop, receiver: mail, severity: critical }
            exp_annotations:
              summary: Receiver mail of shop is behind
              description: A delivery has been owed for 6m 0s. Run "owed check" to see why.

  - name: parked messages alert only if they stay
    interval: 1m
    input_series:
      - { series: 'owed_messages_parked{consumer="recovered"}', values: 1x10 0x10 }
      - { series: 'owed_messages_parked{consumer="failing"}', values: 1x20 }
    promql_expr_test:
      - expr: count by (consumer) (ALERTS{alertname="OwedMessagesParked", alertstate="firing"})
        eval_time: 16m
        exp_samples:
          - { labels: '{consumer="failing"}', value: 1 }

  - name: failures alert at once, with their outbox
    interval: 1m
    input_series:
      - { series: 'owed_deliveries_dead{outbox="a"}', values: 0 0 1 }
      - { series: 'owed_deliveries_orphaned{outbox="b"}', values: 0 0 1 }
      - { series: 'owed_relay_stalled{outbox="c"}', values: 0 0 1 }
      - { series: 'owed_leases_lost_total{outbox="d"}', values: 0 0 1 }
      - { series: 'owed_messages_dead{outbox="e"}', values: 0 0 1 }
      - { series: 'owed_messages_gaps{outbox="f"}', values: 0 0 1 }
      - { series: 'owed_events_missed{outbox="g"}', values: 0 0 1 }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 1m
        exp_samples: []
      - expr: count by (alertname, outbox) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - { labels: '{alertname="OwedDead", outbox="a"}', value: 1 }
          - { labels: '{alertname="OwedOrphaned", outbox="b"}', value: 1 }
          - { labels: '{alertname="OwedStalled", outbox="c"}', value: 1 }
          - { labels: '{alertname="OwedLeasesLost", outbox="d"}', value: 1 }
          - { labels: '{alertname="OwedMessagesDead", outbox="e"}', value: 1 }
          - { labels: '{alertname="OwedMessageGaps", outbox="f"}', value: 1 }
          - { labels: '{alertname="OwedEventsMissed", outbox="g"}', value: 1 }

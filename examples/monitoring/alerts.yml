# Prometheus alert rules for owed. Test changes with: promtool test rules alerts_test.yml
#
# Every aggregation keeps `job` and `outbox`, so that a healthy outbox cannot hide another. If further labels tell your
# outboxes apart, such as `namespace`, add them to each `by` clause.
groups:
  - name: owed-serving
    rules:
      # last_over_time bridges failed scrapes, each of which would restart the wait.
      - alert: OwedRelayGone
        expr: min by (job, outbox, lane) (last_over_time(owed_serving_relays[2m])) == 0
        for: 4m
        labels: { severity: critical }
        annotations:
          summary: A receiver in lane {{ $labels.lane }} of {{ or $labels.outbox $labels.job }} has no working relay
          description: Start a relay that serves the lane and lists all its receivers. If one runs, read its log.

      # Only a process that has run a relay has ticks.
      - alert: OwedNotClaiming
        expr: |
          time() - owed_relay_last_success_timestamp_seconds > 120
            and ignoring (loop) owed_relay_loop_ticks_total{loop="deliver"}
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: The relay of {{ or $labels.outbox $labels.job }} on {{ $labels.instance }} no longer looks for work
          description: It has ended, its claims or writes fail or hang, or slow receivers hold all slots. Read its log.

      # A slow query sets owed_up to 0, but does no harm while its results are recent.
      - alert: OwedGaugesMissing
        expr: owed_up unless owed_gauges_age_seconds < 120
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: The database of {{ or $labels.outbox $labels.job }} cannot be read from {{ $labels.instance }}
          description: It is down, hangs, or lacks migrations or privileges. Request /readyz, or run "owed check".

      - alert: OwedOutboxGone
        expr: group by (job, outbox) (last_over_time(owed_up[1d])) unless group by (job, outbox) (owed_up)
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: No process reports {{ or $labels.outbox $labels.job }} any more
          description: Start its process, and check its --outbox option. If it was retired, silence this for a day.

      # The job's name finds processes that have never answered.
      - alert: OwedProcessDown
        expr: up{job=~"owed.*"} == 0 or (up == 0 and on (job) last_over_time(owed_up[1d]))
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Prometheus cannot scrape {{ $labels.instance }}
          description: Check that it runs. A relay of one outbox exits if its database is unusable at startup.

      - alert: OwedMetricsMissing
        expr: absent(owed_up)
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: No process reports any outbox
          description: Check the scrape configuration. Without --host, a relay listens only on 127.0.0.1.

  - name: owed-deliveries
    rules:
      - alert: OwedBehind
        expr: max by (job, outbox, receiver) (owed_oldest_owed_age_seconds) > 300
        labels: { severity: critical }
        annotations:
          summary: Receiver {{ $labels.receiver }} of {{ or $labels.outbox $labels.job }} is behind
          description: A delivery has been owed for {{ humanizeDuration $value }}. Run "owed check" to see why.

      # Dead and orphaned deliveries leave the backlog, so OwedBehind misses them.
      - alert: OwedDead
        expr: max by (job, outbox, receiver) (owed_deliveries_dead) > 0
        labels: { severity: warning }
        annotations:
          summary: Receiver {{ $labels.receiver }} of {{ or $labels.outbox $labels.job }} has dead deliveries
          description: List them with "owed dead", fix the cause, and run "owed requeue", or else "owed dismiss".

      - alert: OwedOrphaned
        expr: max by (job, outbox, receiver) (owed_deliveries_orphaned) > 0
        labels: { severity: warning }
        annotations:
          summary: Receiver {{ $labels.receiver }} of {{ or $labels.outbox $labels.job }} has orphaned deliveries
          description: >-
            No process listed their receiver. They run when you list it again. If they should not, run "owed dismiss".

      - alert: OwedEventsMissed
        expr: max by (job, outbox, receiver) (owed_events_missed) > 0
        labels: { severity: warning }
        annotations:
          summary: Receiver {{ $labels.receiver }} of {{ or $labels.outbox $labels.job }} has missed events
          description: >-
            A process fired them without listing the receiver. List it everywhere, then run "owed check", which says
            whether a backfill is safe. After a rename, silence this for a week instead.

      - alert: OwedStalled
        expr: max by (job, outbox, receiver) (owed_relay_stalled) > 0
        labels: { severity: warning }
        annotations:
          summary: Receiver {{ $labels.receiver }} of {{ or $labels.outbox $labels.job }} is stalled
          description: Due deliveries do not start although slots are free. Look for failed claims, slow writes and locked rows.

      - alert: OwedLeasesLost
        expr: sum by (job, outbox, receiver) (rate(owed_leases_lost_total[10m])) > 0
        labels: { severity: warning }
        annotations:
          summary: Receiver {{ $labels.receiver }} of {{ or $labels.outbox $labels.job }} loses leases
          description: Its work may run twice. Look for a blocked event loop or a database outage.

  - name: owed-consumers
    rules:
      # A failing message is retried for hours before it is dead.
      - alert: OwedMessagesParked
        expr: max by (job, outbox, consumer) (owed_messages_parked) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Consumer {{ $labels.consumer }} of {{ or $labels.outbox $labels.job }} keeps retrying messages
          description: See its log, and fix the cause. If it postpones messages on purpose, exclude it from this rule.

      - alert: OwedMessagesDead
        expr: max by (job, outbox, consumer) (owed_messages_dead) > 0
        labels: { severity: warning }
        annotations:
          summary: Consumer {{ $labels.consumer }} of {{ or $labels.outbox $labels.job }} has dead messages
          description: >-
            List them with "owed messages dead", fix the cause, and run "owed messages replay", or else
            "owed messages discard".

      - alert: OwedMessageGaps
        expr: max by (job, outbox, consumer) (owed_messages_gaps) > 0
        labels: { severity: warning }
        annotations:
          summary: Consumer {{ $labels.consumer }} of {{ or $labels.outbox $labels.job }} has work with no outcome
          description: A handler started external work and lost its claim. Check whether that work took effect.

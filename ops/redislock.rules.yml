# Alerts on the metrics of redislock, for Prometheus. docs/metrics.md says what each means and what to do.
# scripts/test checks them with promtool: ops/redislock.rules.test.yml has a case for every one.
groups:
  - name: redislock
    rules:
      - alert: RedislockLost
        expr: sum by (job, group) (increase(redislock_lost_total[10m])) > 0
        labels:
          severity: critical
        annotations:
          summary: Locks were gone while their holders still had a lease.
          description: >-
            {{ $value | humanize }} lock(s) of {{ $labels.job }}{{ with $labels.group }} ({{ . }}){{ end }} in 10 minutes. Two workers may have held
            one lock; the fence decides whose writes count. Look for evictions, restarts without persistence, FLUSHALL, a
            server's clock that was set, and forced releases.
          runbook: docs/metrics.md#redislocklost

      - alert: RedislockReleasedLate
        expr: |
          sum by (job, group) (rate(redislock_released_late_total[15m]))
            / sum by (job, group) (
                rate(redislock_released_total[15m]) + rate(redislock_released_automatically_total[15m])
                + rate(redislock_released_late_total[15m]) + rate(redislock_lost_total[15m])
              ) > 0.01
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Work takes longer than its lease.
          description: >-
            {{ $value | humanizePercentage }} of the locks of {{ $labels.job }}{{ with $labels.group }} ({{ . }}){{ end }} were given back after
            their lease was over.
          runbook: docs/metrics.md#redislockreleasedlate

      - alert: RedislockLeaseNearlyUsed
        expr: histogram_quantile(0.99, sum by (job, group, le) (rate(redislock_lease_used_ratio_bucket[30m]))) > 0.8
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: Work is about to take longer than its lease.
          description: >-
            One in a hundred locks of {{ $labels.job }}{{ with $labels.group }} ({{ . }}){{ end }} is given back after {{ $value | humanizePercentage }}
            of its lease.
          runbook: docs/metrics.md#redislockleasenearlyused

      - alert: RedislockFailing
        expr: |
          sum by (job) (rate(redislock_errors_total{kind!="lost"}[5m])) / sum by (job) (rate(redislock_attempts_total[5m])) > 0.05
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Redis does not serve the locks.
          description: "{{ $value | humanizePercentage }} of the calls of {{ $labels.job }} fail."
          runbook: docs/metrics.md#redislockfailing

      # A job that runs once an hour or once a night never fails for 5 minutes in a row.
      - alert: RedislockWorkerFailing
        expr: |
          sum by (job, instance, worker) (increase(redislock_errors_total{worker!="", kind!="lost"}[1h]))
            / (sum by (job, instance, worker) (increase(redislock_attempts_total[1h])) > 0) > 0.9
          unless sum by (job, instance, worker) (increase(redislock_acquired_total[1h])) > 0
        labels:
          severity: warning
        annotations:
          summary: A worker or cron job cannot take its locks.
          description: The attempts of {{ $labels.worker }} on {{ $labels.instance }} in the last hour have failed.
          runbook: docs/metrics.md#redislockworkerfailing

      - alert: RedislockUncertain
        expr: sum by (job) (increase(redislock_errors_total{kind="uncertain"}[15m])) > 5
        labels:
          severity: warning
        annotations:
          summary: Commands were sent whose outcome stayed unknown.
          description: "{{ $value | humanize }} calls of {{ $labels.job }} in 15 minutes."
          runbook: docs/metrics.md#redislockuncertain

      - alert: RedislockContention
        expr: |
          sum by (job, group) (rate(redislock_timed_out_total[15m]))
            / sum by (job, group) (rate(redislock_timed_out_total[15m]) + rate(redislock_acquired_total[15m])) > 0.2
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Many wait for a lock in vain.
          description: "{{ $value | humanizePercentage }} of the waits of {{ $labels.job }}{{ with $labels.group }} ({{ . }}){{ end }} end without the lock."
          runbook: docs/metrics.md#redislockcontention

      - alert: RedislockWaitsLong
        expr: histogram_quantile(0.95, sum by (job, group, le) (rate(redislock_wait_seconds_bucket[15m]))) > 5
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Locks are waited for longer than 5 seconds.
          description: "One in twenty waits of {{ $labels.job }}{{ with $labels.group }} ({{ . }}){{ end }} takes {{ $value | humanizeDuration }} or more."
          runbook: docs/metrics.md#redislockwaitslong

      - alert: RedislockSlow
        expr: histogram_quantile(0.99, sum by (job, le) (rate(redislock_round_trip_seconds_bucket[10m]))) > 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Redis answers slowly.
          description: "One in a hundred commands of {{ $labels.job }} takes {{ $value | humanizeDuration }} or more."
          runbook: docs/metrics.md#redislockslow

      - alert: RedislockReconnects
        expr: sum by (job, instance) (rate(redislock_reconnects_total[10m])) > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Connections to Redis keep breaking.
          description: "{{ $labels.instance }} opens {{ $value | humanize }} connections a second in the place of broken ones."
          runbook: docs/metrics.md#redislockreconnects

      - alert: RedislockQuorumNodeFailing
        expr: sum by (job) (rate(redislock_node_failures_total[5m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A node of the quorum fails.
          description: Locks of {{ $labels.job }} still work as long as a majority does. One more failure may be too many.
          runbook: docs/metrics.md#redislockquorumnodefailing

      - alert: RedislockFenceAhead
        expr: sum by (job) (increase(redislock_fences_ahead_total[1h])) > 0
        labels:
          severity: warning
        annotations:
          summary: The clock of a Redis server was set back.
          description: Fences of {{ $labels.job }} are more than a minute ahead of it. If they were lost now, new ones could be smaller.
          runbook: docs/metrics.md#redislockfenceahead

      - alert: RedislockNotScraped
        expr: absent(redislock_build_info)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: There are no metrics of redislock.
          description: No target answers, or redislock.stats is off.
          runbook: docs/metrics.md#redislocknotscraped

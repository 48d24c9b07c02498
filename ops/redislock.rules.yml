# Alerts on the metrics of redislock, for Prometheus. docs/operations/metrics.md says what to do about each.
# scripts/test checks them with promtool: ops/redislock.rules.test.yml has a case for every one.
groups:
  - name: redislock
    rules:
      - alert: RedislockLost
        expr: sum by (job, group) (increase(redislock_lost_total[10m])) > 0
        labels:
          severity: critical
        annotations:
          summary: Locks disappeared from Redis before they were due to expire.
          description: >-
            {{ $labels.job }}{{ with $labels.group }} ({{ . }}){{ end }} lost {{ $value | humanize }} lock(s) in the
            last 10 minutes, so two workers may have held the same lock. Only fenced writes are protected against this.
            Check Redis for evictions, restarts without persistence, FLUSHALL, clock changes and forced releases.
          runbook: docs/operations/metrics.md#redislocklost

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
          summary: Locks are expiring before the work finishes.
          description: >-
            {{ $value | humanizePercentage }} of the locks in
            {{ $labels.job }}{{ with $labels.group }} ({{ . }}){{ end }} had already expired when they were released or
            renewed. Increase the TTL or enable automatic renewal. This figure also includes Client::release() calls
            whose owner token did not hold the lock.
          runbook: docs/operations/metrics.md#redislockreleasedlate

      - alert: RedislockLeaseNearlyUsed
        expr: histogram_quantile(0.99, sum by (job, group, le) (rate(redislock_lease_used_ratio_bucket[30m]))) > 0.8
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: Locks are close to expiring when the work finishes.
          description: >-
            1% of the locks in {{ $labels.job }}{{ with $labels.group }} ({{ . }}){{ end }} use at least
            {{ $value | humanizePercentage }} of their TTL before they are released. Increase the TTL or enable
            automatic renewal.
          runbook: docs/operations/metrics.md#redislockleasenearlyused

      - alert: RedislockFailing
        expr: |
          sum by (job) (rate(redislock_errors_total{kind!="lost"}[5m])) / sum by (job) (rate(redislock_attempts_total[5m])) > 0.05
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Lock operations are failing.
          description: >-
            {{ $labels.job }} has {{ $value | printf "%.2f" }} failed lock operations per acquire call, including failed
            renewals and releases. Check the application's log for the exceptions.
          runbook: docs/operations/metrics.md#redislockfailing

      # A job that runs once an hour or once a night never fails for 5 minutes in a row.
      - alert: RedislockWorkerFailing
        expr: |
          sum by (job, instance, worker) (increase(redislock_errors_total{worker!="", kind!="lost"}[1h]))
            / (sum by (job, instance, worker) (increase(redislock_attempts_total[1h])) > 0) > 0.9
          unless sum by (job, instance, worker) (increase(redislock_acquired_total[1h])) > 0
        labels:
          severity: warning
        annotations:
          summary: A worker or cron job cannot acquire its locks.
          description: >-
            {{ $labels.worker }} on {{ $labels.instance }} has not acquired a lock in the last hour, and its lock
            operations have been failing. Check its log for the exceptions.
          runbook: docs/operations/metrics.md#redislockworkerfailing

      - alert: RedislockUncertain
        expr: sum by (job) (increase(redislock_errors_total{kind="uncertain"}[15m])) > 5
        labels:
          severity: warning
        annotations:
          summary: Lock operations are ending with an unknown outcome.
          description: >-
            In the last 15 minutes, {{ $labels.job }} could not tell whether {{ $value | printf "%.0f" }} lock
            operations had taken effect. Check for an unresponsive Redis server or network problems.
          runbook: docs/operations/metrics.md#redislockuncertain

      - alert: RedislockContention
        expr: |
          sum by (job, group) (rate(redislock_timed_out_total[15m]))
            / sum by (job, group) (rate(redislock_timed_out_total[15m]) + rate(redislock_acquired_total[15m])) > 0.2
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Lock contention is high.
          description: >-
            {{ $value | humanizePercentage }} of the acquire calls in
            {{ $labels.job }}{{ with $labels.group }} ({{ . }}){{ end }} timed out waiting for a lock (errors and
            immediate refusals are not counted). This includes jobs that waited briefly and were requeued, which is
            normal, so check whether the queue is growing.
          runbook: docs/operations/metrics.md#redislockcontention

      - alert: RedislockWaitsLong
        expr: histogram_quantile(0.95, sum by (job, group, le) (rate(redislock_wait_seconds_bucket[15m]))) > 5
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Some locks take more than 5 seconds to acquire.
          description: >-
            5% of the successful acquire calls in {{ $labels.job }}{{ with $labels.group }} ({{ . }}){{ end }} take
            {{ $value | humanizeDuration }} or longer. Do less work while holding the lock, or see the runbook for other
            remedies.
          runbook: docs/operations/metrics.md#redislockwaitslong

      - alert: RedislockSlow
        expr: histogram_quantile(0.99, sum by (job, le) (rate(redislock_round_trip_seconds_bucket[10m]))) > 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Redis is responding slowly.
          description: >-
            1% of the lock commands from {{ $labels.job }} take {{ $value | humanizeDuration }} or longer. Check the
            network and the server's SLOWLOG.
          runbook: docs/operations/metrics.md#redislockslow

      - alert: RedislockReconnects
        expr: sum by (job, instance) (rate(redislock_reconnects_total[10m])) > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Connections to Redis keep breaking.
          description: >-
            {{ $labels.instance }} is reconnecting to Redis {{ $value | printf "%.1f" }} times per second. Check the
            server's timeout and maxclients settings, and any proxy in between.
          runbook: docs/operations/metrics.md#redislockreconnects

      - alert: RedislockQuorumNodeFailing
        expr: sum by (job) (rate(redislock_node_failures_total[5m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: At least one quorum node is failing.
          description: >-
            Locks in {{ $labels.job }} will keep working only while a majority of the nodes is healthy. Run redislock
            doctor to find the failing node, and repair it before another one fails.
          runbook: docs/operations/metrics.md#redislockquorumnodefailing

      - alert: RedislockFenceAhead
        expr: sum by (job) (increase(redislock_fences_ahead_total[1h])) > 0
        labels:
          severity: warning
        annotations:
          summary: Fencing tokens are ahead of the Redis server's clock.
          description: >-
            {{ $labels.job }} received fencing tokens that are more than a minute ahead of the server's clock. Usually
            the clock was set back, or redislock raise-fence was run. If Redis loses its data before the clock catches
            up, new tokens could be lower than earlier ones, so avoid restarting or flushing it.
          runbook: docs/operations/metrics.md#redislockfenceahead

      - alert: RedislockNotScraped
        expr: absent(redislock_build_info)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Prometheus is not receiving any redislock metrics.
          description: >-
            Check that the scrape targets are reachable and that redislock.stats is enabled.
          runbook: docs/operations/metrics.md#redislocknotscraped

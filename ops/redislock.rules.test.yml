# promtool test rules ops/redislock.rules.test.yml
#
# For every alert: a series in which it must fire, and one like it, or an earlier moment, in which it must not.
# tests/system/ops/day.php adds a whole healthy day, whose counts come from real processes.
rule_files:
  - redislock.rules.yml
evaluation_interval: 1m

tests:
  # Nothing is wrong: thousands of locks, some contention, and no alert.
  - name: a healthy fleet
    interval: 1m
    input_series:
      - {series: 'redislock_build_info{job="web", instance="a", version="1.0.0"}', values: '1x120'}
      - {series: 'redislock_attempts_total{job="web", instance="a", group="invoice"}', values: '0+620x120'}
      - {series: 'redislock_acquired_total{job="web", instance="a", group="invoice"}', values: '0+600x120'}
      - {series: 'redislock_timed_out_total{job="web", instance="a", group="invoice"}', values: '0+20x120'}
      - {series: 'redislock_released_total{job="web", instance="a", group="invoice"}', values: '0+590x120'}
      - {series: 'redislock_released_automatically_total{job="web", instance="a", group="invoice"}', values: '0+9x120'}
      - {series: 'redislock_released_late_total{job="web", instance="a", group="invoice"}', values: '0+1x120'}
      - {series: 'redislock_lost_total{job="web", instance="a", group="invoice"}', values: '0x120'}
      - {series: 'redislock_errors_total{job="web", instance="a", group="invoice", kind="server"}', values: '0+1x120'}
      - {series: 'redislock_errors_total{job="web", instance="a", group="invoice", kind="uncertain"}', values: '0x120'}
      - {series: 'redislock_reconnects_total{job="web", instance="a"}', values: '0+3x120'}
      - {series: 'redislock_node_failures_total{job="web", instance="a"}', values: '0x120'}
      - {series: 'redislock_fences_ahead_total{job="web", instance="a"}', values: '0x120'}
      - {series: 'redislock_lease_used_ratio_bucket{job="web", instance="a", group="invoice", le="0.5"}', values: '0+599x120'}
      - {series: 'redislock_lease_used_ratio_bucket{job="web", instance="a", group="invoice", le="1"}', values: '0+600x120'}
      - {series: 'redislock_lease_used_ratio_bucket{job="web", instance="a", group="invoice", le="+Inf"}', values: '0+600x120'}
      - {series: 'redislock_wait_seconds_bucket{job="web", instance="a", group="invoice", le="1"}', values: '0+600x120'}
      - {series: 'redislock_wait_seconds_bucket{job="web", instance="a", group="invoice", le="+Inf"}', values: '0+600x120'}
      - {series: 'redislock_round_trip_seconds_bucket{job="web", instance="a", le="0.001"}', values: '0+1200x120'}
      - {series: 'redislock_round_trip_seconds_bucket{job="web", instance="a", le="+Inf"}', values: '0+1200x120'}
    alert_rule_test:
      - {eval_time: 110m, alertname: RedislockLost}
      - {eval_time: 110m, alertname: RedislockReleasedLate}
      - {eval_time: 110m, alertname: RedislockLeaseNearlyUsed}
      - {eval_time: 110m, alertname: RedislockFailing}
      - {eval_time: 110m, alertname: RedislockUncertain}
      - {eval_time: 110m, alertname: RedislockContention}
      - {eval_time: 110m, alertname: RedislockWaitsLong}
      - {eval_time: 110m, alertname: RedislockSlow}
      - {eval_time: 110m, alertname: RedislockReconnects}
      - {eval_time: 110m, alertname: RedislockQuorumNodeFailing}
      - {eval_time: 110m, alertname: RedislockFenceAhead}
      - {eval_time: 110m, alertname: RedislockNotScraped}

  - name: one lock is lost
    interval: 1m
    input_series:
      - {series: 'redislock_lost_total{job="web", instance="a", group="invoice"}', values: '0x30 1x30'}
      - {series: 'redislock_lost_total{job="web", instance="a", group="user"}', values: '0x60'}
    alert_rule_test:
      - {eval_time: 29m, alertname: RedislockLost}
      - eval_time: 34m
        alertname: RedislockLost
        exp_alerts:
          - exp_labels: {severity: critical, job: web, group: invoice}
            exp_annotations:
              summary: Locks disappeared from Redis before they were due to expire.
              description: >-
                web (invoice) lost 1 lock(s) in the last 10 minutes, so two workers may have held the same lock. Only
                fenced writes are protected against this. Check Redis for evictions, restarts without persistence,
                FLUSHALL, clock changes and forced releases.
              runbook: docs/operations/metrics.md#redislocklost
      - {eval_time: 55m, alertname: RedislockLost}

  # Without redislock.stats_groups there is no such label.
  - name: five of a hundred are released late, locks are not grouped
    interval: 1m
    input_series:
      - {series: 'redislock_released_total{job="web", instance="a"}', values: '0+94x60'}
      - {series: 'redislock_released_automatically_total{job="web", instance="a"}', values: '0+1x60'}
      - {series: 'redislock_released_late_total{job="web", instance="a"}', values: '0+5x60'}
      - {series: 'redislock_lost_total{job="web", instance="a"}', values: '0x60'}
    alert_rule_test:
      - {eval_time: 10m, alertname: RedislockReleasedLate}
      - eval_time: 50m
        alertname: RedislockReleasedLate
        exp_alerts:
          - exp_labels: {severity: warning, job: web}
            exp_annotations:
              summary: Locks are expiring before the work finishes.
              description: >-
                5% of the locks in web had already expired when they were released or renewed. Increase the TTL or
                enable automatic renewal. This figure also includes Client::release() calls whose owner token did not
                hold the lock.
              runbook: docs/operations/metrics.md#redislockreleasedlate

  - name: two of a hundred need 90 % of the lease or more
    interval: 1m
    input_series:
      - {series: 'redislock_lease_used_ratio_bucket{job="web", group="invoice", le="0.5"}', values: '0+98x120'}
      - {series: 'redislock_lease_used_ratio_bucket{job="web", group="invoice", le="0.9"}', values: '0+98x120'}
      - {series: 'redislock_lease_used_ratio_bucket{job="web", group="invoice", le="1"}', values: '0+100x120'}
      - {series: 'redislock_lease_used_ratio_bucket{job="web", group="invoice", le="+Inf"}', values: '0+100x120'}
    alert_rule_test:
      - {eval_time: 15m, alertname: RedislockLeaseNearlyUsed}
      - eval_time: 90m
        alertname: RedislockLeaseNearlyUsed
        exp_alerts:
          - exp_labels: {severity: warning, job: web, group: invoice}
            exp_annotations:
              summary: Locks are close to expiring when the work finishes.
              description: >-
                1% of the locks in web (invoice) use at least 95% of their TTL before they are released. Increase the
                TTL or enable automatic renewal.
              runbook: docs/operations/metrics.md#redislockleasenearlyused

  # A grant that came too late is the client's own slowness.
  - name: one call in ten fails
    interval: 1m
    input_series:
      - {series: 'redislock_attempts_total{job="web", group="invoice"}', values: '0+100x60'}
      - {series: 'redislock_errors_total{job="web", group="invoice", kind="connection"}', values: '0+6x60'}
      - {series: 'redislock_errors_total{job="web", group="invoice", kind="server"}', values: '0+4x60'}
      - {series: 'redislock_attempts_total{job="cron", group="invoice"}', values: '0+100x60'}
      - {series: 'redislock_errors_total{job="cron", group="invoice", kind="lost"}', values: '0+50x60'}
      - {series: 'redislock_errors_total{job="cron", group="invoice", kind="server"}', values: '0x60'}
    alert_rule_test:
      - {eval_time: 4m, alertname: RedislockFailing}
      - eval_time: 30m
        alertname: RedislockFailing
        exp_alerts:
          - exp_labels: {severity: critical, job: web}
            exp_annotations:
              summary: Lock operations are failing.
              description: >-
                web has 0.10 failed lock operations per acquire call, including failed renewals and releases. Check the
                application's log for the exceptions.
              runbook: docs/operations/metrics.md#redislockfailing

  - name: three renewals fail for each acquire call
    interval: 1m
    input_series:
      - {series: 'redislock_attempts_total{job="web"}', values: '0+1x60'}
      - {series: 'redislock_errors_total{job="web", kind="connection"}', values: '0+3x60'}
    alert_rule_test:
      - eval_time: 30m
        alertname: RedislockFailing
        exp_alerts:
          - exp_labels: {severity: critical, job: web}
            exp_annotations:
              summary: Lock operations are failing.
              description: >-
                web has 3.00 failed lock operations per acquire call, including failed renewals and releases. Check the
                application's log for the exceptions.
              runbook: docs/operations/metrics.md#redislockfailing

  - name: calls whose outcome is unknown
    interval: 1m
    input_series:
      - {series: 'redislock_errors_total{job="web", kind="uncertain"}', values: '0x20 0+1x40'}
      - {series: 'redislock_errors_total{job="cron", kind="connection"}', values: '0+9x60'}
    alert_rule_test:
      - {eval_time: 24m, alertname: RedislockUncertain}
      - eval_time: 50m
        alertname: RedislockUncertain
        exp_alerts:
          - exp_labels: {severity: warning, job: web}
            exp_annotations:
              summary: Lock operations are ending with an unknown outcome.
              description: >-
                In the last 15 minutes, web could not tell whether 15 lock operations had taken effect. Check for an
                unresponsive Redis server or network problems.
              runbook: docs/operations/metrics.md#redislockuncertain

  - name: a third of the waits are in vain
    interval: 1m
    input_series:
      - {series: 'redislock_acquired_total{job="web", group="invoice"}', values: '0+40x60'}
      - {series: 'redislock_timed_out_total{job="web", group="invoice"}', values: '0+20x60'}
      - {series: 'redislock_acquired_total{job="web", group="user"}', values: '0+90x60'}
      - {series: 'redislock_timed_out_total{job="web", group="user"}', values: '0+10x60'}
      # Refused at once, as somebody who does not wait wants it: that is no alarm.
      - {series: 'redislock_acquired_total{job="cron", group="nightly"}', values: '0+1x60'}
      - {series: 'redislock_timed_out_total{job="cron", group="nightly"}', values: '0x60'}
      - {series: 'redislock_refused_total{job="cron", group="nightly"}', values: '0+9x60'}
    alert_rule_test:
      - {eval_time: 10m, alertname: RedislockContention}
      - eval_time: 50m
        alertname: RedislockContention
        exp_alerts:
          - exp_labels: {severity: warning, job: web, group: invoice}
            exp_annotations:
              summary: Lock contention is high.
              description: >-
                33.33% of the acquire calls in web (invoice) timed out waiting for a lock (errors and immediate refusals
                are not counted). This includes jobs that waited briefly and were requeued, which is normal, so check
                whether the queue is growing.
              runbook: docs/operations/metrics.md#redislockcontention

  - name: one wait in ten takes 5 to 10 seconds
    interval: 1m
    input_series:
      - {series: 'redislock_wait_seconds_bucket{job="web", group="invoice", le="5"}', values: '0+90x60'}
      - {series: 'redislock_wait_seconds_bucket{job="web", group="invoice", le="10"}', values: '0+100x60'}
      - {series: 'redislock_wait_seconds_bucket{job="web", group="invoice", le="+Inf"}', values: '0+100x60'}
    alert_rule_test:
      - {eval_time: 10m, alertname: RedislockWaitsLong}
      - eval_time: 50m
        alertname: RedislockWaitsLong
        exp_alerts:
          - exp_labels: {severity: warning, job: web, group: invoice}
            exp_annotations:
              summary: Some locks take more than 5 seconds to acquire.
              description: >-
                5% of the successful acquire calls in web (invoice) take 7.5s or longer. Do less work while holding the
                lock, or see the runbook for other remedies.
              runbook: docs/operations/metrics.md#redislockwaitslong

  - name: two commands in a hundred take 0.25 to 0.5 seconds
    interval: 1m
    input_series:
      - {series: 'redislock_round_trip_seconds_bucket{job="web", le="0.25"}', values: '0+98x60'}
      - {series: 'redislock_round_trip_seconds_bucket{job="web", le="0.5"}', values: '0+100x60'}
      - {series: 'redislock_round_trip_seconds_bucket{job="web", le="+Inf"}', values: '0+100x60'}
    alert_rule_test:
      - {eval_time: 5m, alertname: RedislockSlow}
      - eval_time: 30m
        alertname: RedislockSlow
        exp_alerts:
          - exp_labels: {severity: warning, job: web}
            exp_annotations:
              summary: Redis is responding slowly.
              description: >-
                1% of the lock commands from web take 375ms or longer. Check the network and the server's SLOWLOG.
              runbook: docs/operations/metrics.md#redislockslow

  - name: a connection breaks each second
    interval: 1m
    input_series:
      - {series: 'redislock_reconnects_total{job="web", instance="a"}', values: '0+60x60'}
      - {series: 'redislock_reconnects_total{job="web", instance="b"}', values: '0+6x60'}
    alert_rule_test:
      - {eval_time: 8m, alertname: RedislockReconnects}
      - eval_time: 30m
        alertname: RedislockReconnects
        exp_alerts:
          - exp_labels: {severity: warning, job: web, instance: a}
            exp_annotations:
              summary: Connections to Redis keep breaking.
              description: >-
                a is reconnecting to Redis 1.0 times per second. Check the server's timeout and maxclients settings, and
                any proxy in between.
              runbook: docs/operations/metrics.md#redislockreconnects

  # A node that is restarted fails for some minutes; one that is gone does not stop to.
  - name: a node fails for four minutes, and another for ever
    interval: 1m
    input_series:
      - {series: 'redislock_node_failures_total{job="cron"}', values: '0x10 1 2 3 4 4x60'}
      - {series: 'redislock_node_failures_total{job="web"}', values: '0x10 1+30x60'}
    alert_rule_test:
      - {eval_time: 14m, alertname: RedislockQuorumNodeFailing}
      - eval_time: 40m
        alertname: RedislockQuorumNodeFailing
        exp_alerts:
          - exp_labels: {severity: warning, job: web}
            exp_annotations:
              summary: At least one quorum node is failing.
              description: >-
                Locks in web will keep working only while a majority of the nodes is healthy. Run redislock doctor to
                find the failing node, and repair it before another one fails.
              runbook: docs/operations/metrics.md#redislockquorumnodefailing

  - name: a clock was set back
    interval: 1m
    input_series:
      - {series: 'redislock_fences_ahead_total{job="web"}', values: '0x20 1+1x100'}
    alert_rule_test:
      - {eval_time: 19m, alertname: RedislockFenceAhead}
      - eval_time: 30m
        alertname: RedislockFenceAhead
        exp_alerts:
          - exp_labels: {severity: warning, job: web}
            exp_annotations:
              summary: Fencing tokens are ahead of the Redis server's clock.
              description: >-
                web received fencing tokens that are more than a minute ahead of the server's clock. Usually the clock
                was set back, or redislock raise-fence was run. If Redis loses its data before the clock catches up, new
                tokens could be lower than earlier ones, so avoid restarting or flushing it.
              runbook: docs/operations/metrics.md#redislockfenceahead

  - name: nobody answers any more
    interval: 1m
    input_series:
      - {series: 'redislock_build_info{job="web", version="1.0.0"}', values: '1x20 stale'}
    alert_rule_test:
      - {eval_time: 25m, alertname: RedislockNotScraped}
      - eval_time: 40m
        alertname: RedislockNotScraped
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: Prometheus is not receiving any redislock metrics.
              description: >-
                Check that the scrape targets are reachable and that redislock.stats is enabled.
              runbook: docs/operations/metrics.md#redislocknotscraped

  # An hourly job: the third run fails on one host, and finds the lock held on the other.
  - name: a rare job fails
    interval: 1m
    input_series:
      - {series: 'redislock_attempts_total{job="node", instance="a", worker="report"}', values: '1x59 2x59 3x59'}
      - {series: 'redislock_acquired_total{job="node", instance="a", worker="report"}', values: '1x59 2x119'}
      - {series: 'redislock_errors_total{job="node", instance="a", worker="report", kind="connection"}', values: '0x119 1x59'}
      - {series: 'redislock_attempts_total{job="node", instance="b", worker="report"}', values: '1x59 2x59 3x59'}
      - {series: 'redislock_acquired_total{job="node", instance="b", worker="report"}', values: '0x179'}
      - {series: 'redislock_errors_total{job="node", instance="b", worker="report", kind="connection"}', values: '0x179'}
    alert_rule_test:
      - {eval_time: 110m, alertname: RedislockWorkerFailing}
      - eval_time: 125m
        alertname: RedislockWorkerFailing
        exp_alerts:
          - exp_labels: {job: node, instance: a, worker: report, severity: warning}
            exp_annotations:
              summary: A worker or cron job cannot acquire its locks.
              description: >-
                report on a has not acquired a lock in the last hour, and its lock operations have been failing. Check
                its log for the exceptions.
              runbook: docs/operations/metrics.md#redislockworkerfailing

# Alerts for Prometheus. They expect the scrape job to be named "headroom":
#
#   rule_files: [/usr/share/headroom/rules.yml]
#
# The agents decide what is a problem. The rules after HeadroomProblem cover only what they cannot see, and long trends.
groups:
  - name: headroom
    rules:
      - alert: HeadroomProblem
        # All agents list the same problems, and have applied their delays already. The metric has the severity.
        expr: max by (job, code, severity) (headroom_problems) > 0
        annotations:
          summary: headroom reports the problem {{ $labels.code }}
          description: "`headroom health` names the hosts and the remedy."
      - alert: HeadroomAgentDown
        # A host that the other agents miss is left to HeadroomProblem. The name of an instance is what it told last.
        expr: |
          up{job="headroom"} == 0 unless on (job, instance) (
            max_over_time(headroom_info[8d:5m]) and on (job, host)
              label_replace(headroom_absent == 1 or headroom_asleep == 1, "host", "$1", "member", "(.*)"))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: No headroom agent answers on {{ $labels.instance }}
          description: See `systemctl status headroom` there, and check that Prometheus can reach it.
      - alert: HeadroomContentionAhead
        expr: headroom_host_contention_probability > 0.5
        for: 15m
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }} is about to run short of CPU, and has been for a while"
          description: "`headroom decisions` on this host says why no VM leaves."
      - alert: HeadroomNotPlanning
        # A host without a cluster has no certificate, and only observes.
        expr: headroom_ready == 0 and headroom_paused == 0 and headroom_certificate_expiry_timestamp_seconds
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: The agent on {{ $labels.instance }} plans no migrations
          description: "`headroom status` on this host says what is missing."
      - alert: HeadroomPaused
        expr: max by (job) (headroom_paused) == 1
        for: 1d
        labels: {severity: info}
        annotations:
          summary: Migrations have been paused for a day
          description: "`headroom resume` lets them begin again."
      - alert: HeadroomMigrationsFail
        expr: sum by (instance) (increase(headroom_migrations_total{outcome=~"aborted|lost"}[1h])) > 2
        labels: {severity: warning}
        annotations:
          summary: Migrations from {{ $labels.instance }} keep failing
          description: "`headroom migrations` on this host lists them with their reasons."
      - alert: HeadroomForecastsTooLow
        expr: |
          sum by (job) (increase(headroom_forecasts_exceeded_total[1d]))
            > 0.15 * sum by (job) (increase(headroom_forecast_error_cores_count[1d]))
        for: 1h
        labels: {severity: info}
        annotations:
          summary: VMs need more CPU than forecast, more often than they should
          description: One peak in 20 should be above the 95th percentile of its forecast. A higher planner.reserve_cores leaves more spare capacity.
      - alert: HeadroomInfluxDBLosesPoints
        expr: increase(headroom_influxdb_points_total{result="lost"}[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: InfluxDB does not get all of the history of {{ $labels.instance }}
          description: "`headroom status` on this host says why. headroom's own history is complete."

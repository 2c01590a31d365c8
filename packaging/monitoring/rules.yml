# Alerts for Prometheus. They expect the scrape job to be named "headroom":
#
#   rule_files: [/usr/share/headroom/rules.yml]
groups:
  - name: headroom
    rules:
      - alert: HeadroomAgentDown
        # The other agents name the hosts that sleep, for a week at most. The name of an instance is what it told last.
        expr: |
          up{job="headroom"} == 0 unless on (job, instance) (
            max_over_time(headroom_info[8d:5m]) and on (job, host) label_replace(headroom_asleep == 1, "host", "$1", "member", "(.*)"))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: No headroom agent answers on {{ $labels.instance }}
          description: No VM leaves this host or comes to it. See `systemctl status headroom` there.
      - alert: HeadroomHostDoesNotWake
        expr: max by (job, member) (headroom_asleep_overdue) == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.member }} is asleep and failed to wake"
          description: Power it on manually. `headroom power` on another host says more.
      - alert: HeadroomNeedsOperator
        expr: headroom_orphans > 0 or increase(headroom_alarms_total[15m]) > 0
        labels: {severity: critical}
        annotations:
          summary: The agent on {{ $labels.instance }} needs an operator
          description: A VM may be stopped. `headroom orphans` and the agent's log on this host say what to do.
      - alert: HeadroomContention
        expr: rate(headroom_host_contention_core_seconds_total[5m]) > 0.05 * headroom_host_cpu_capacity_cores
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: VMs on {{ $labels.instance }} lack {{ $value | humanize }} cores
          description: "`headroom decisions` on this host says why no VM leaves."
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
      - alert: HeadroomCannotLoseHost
        expr: headroom_vms_without_other_host > 0
        for: 1h
        labels: {severity: info}
        annotations:
          summary: "{{ $value }} VMs of {{ $labels.instance }} could not fail over to another host"
          description: "`headroom capacity` says which, and what runs out."
      - alert: HeadroomForecastsTooLow
        expr: |
          sum by (job) (increase(headroom_forecasts_exceeded_total[1d]))
            > 0.15 * sum by (job) (increase(headroom_forecast_error_cores_count[1d]))
        for: 1h
        labels: {severity: info}
        annotations:
          summary: VMs need more CPU than forecast, more often than they should
          description: One peak in 20 should be above the 95th percentile of its forecast. A lower planner.high leaves more spare capacity.
      - alert: HeadroomInfluxDBLosesPoints
        expr: increase(headroom_influxdb_points_total{result="lost"}[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: InfluxDB does not get all of the history of {{ $labels.instance }}
          description: "`headroom status` on this host says why. headroom's own history is complete."
      - alert: HeadroomCertificateExpires
        expr: headroom_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}
          description: Issue a new one with `headroom renew`. After that day no VM leaves this host or comes to it.

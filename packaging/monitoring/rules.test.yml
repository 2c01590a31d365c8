# Tests of rules.yml: promtool test rules packaging/monitoring/rules.test.yml
rule_files: [rules.yml]
evaluation_interval: 1m
tests:
  - name: a cluster that is well
    interval: 1m
    input_series:
      - {series: 'up{job="headroom",instance="hv1"}', values: '1x1500'}
      - {series: 'headroom_ready{job="headroom",instance="hv1"}', values: '1x1500'}
      - {series: 'headroom_paused{job="headroom",instance="hv1"}', values: '0x1500'}
      - {series: 'headroom_host_contention_probability{job="headroom",instance="hv1"}', values: '0.1x1500'}
      - {series: 'headroom_migrations_total{job="headroom",instance="hv1",outcome="moved"}', values: '0+1x1500'}
      - {series: 'headroom_migrations_total{job="headroom",instance="hv1",outcome="aborted"}', values: '2x1500'}
      - {series: 'headroom_forecasts_exceeded_total{job="headroom",instance="hv1"}', values: '0+1x1500'}
      - {series: 'headroom_forecast_error_cores_count{job="headroom",instance="hv1"}', values: '0+20x1500'}
      - {series: 'headroom_certificate_expiry_timestamp_seconds{job="headroom",instance="hv1"}', values: '31536000x1500'}
    promql_expr_test:
      - expr: ALERTS
        eval_time: 1500m
  - name: each problem alerts once with its own severity, and a host in maintenance is not down
    interval: 1m
    input_series:
      - {series: 'headroom_problems{job="headroom",instance="hv1",code="vm_runs_twice",severity="critical"}', values: '1x30 0x30'}
      - {series: 'headroom_problems{job="headroom",instance="hv2",code="vm_runs_twice",severity="critical"}', values: '1x30 0x30'}
      - {series: 'headroom_problems{job="headroom",instance="hv1",code="contention",severity="warning"}', values: '2x30 0x30'}
      - {series: 'headroom_problems{job="headroom",instance="hv1",code="alarm",severity="critical"}', values: '0x60'}
      - {series: 'headroom_problems{job="headroom",instance="hv1",code="host_in_maintenance",severity="info"}', values: '0x12 1x48'}
      - {series: 'up{job="headroom",instance="hv3"}', values: '1x10 0x50'}
      - {series: 'headroom_info{job="headroom",instance="hv3",host="hv3"}', values: '1x10 stale'}
      - {series: 'headroom_absent{job="headroom",instance="hv1",member="hv3"}', values: '_x10 1x50'}
    promql_expr_test:
      - expr: count by (alertname, code, severity) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="HeadroomProblem",code="vm_runs_twice",severity="critical"}', value: 1}
          - {labels: '{alertname="HeadroomProblem",code="contention",severity="warning"}', value: 1}
          - {labels: '{alertname="HeadroomProblem",code="host_in_maintenance",severity="info"}', value: 1}
    alert_rule_test:
      - alertname: HeadroomProblem
        eval_time: 50m
        exp_alerts:
          - exp_labels: {severity: info, job: headroom, code: host_in_maintenance}
            exp_annotations:
              summary: headroom reports the problem host_in_maintenance
              description: "`headroom health` names the hosts and the remedy."
  - name: hv2 sleeps and wakes, hv3 sleeps and does not wake, and the agent of hv4 is gone
    interval: 1m
    input_series:
      - {series: 'up{job="headroom",instance="10.0.0.2:7949"}', values: '1x20 0x200 1x100'}
      - {series: 'up{job="headroom",instance="10.0.0.3:7949"}', values: '1x20 0x300'}
      - {series: 'up{job="headroom",instance="10.0.0.4:7949"}', values: '1x20 0x300'}
      - {series: 'headroom_info{job="headroom",instance="10.0.0.2:7949",host="hv2"}', values: '1x20 stale _x200 1x100'}
      - {series: 'headroom_info{job="headroom",instance="10.0.0.3:7949",host="hv3"}', values: '1x20 stale'}
      - {series: 'headroom_info{job="headroom",instance="10.0.0.4:7949",host="hv4"}', values: '1x20 stale'}
      - {series: 'headroom_asleep{job="headroom",instance="10.0.0.1:7949",member="hv2"}', values: '_x20 1x200 stale'}
      - {series: 'headroom_asleep{job="headroom",instance="10.0.0.1:7949",member="hv3"}', values: '_x20 1x300'}
      - {series: 'headroom_asleep{job="headroom",instance="10.0.0.4:7949",member="hv4"}', values: '0x20 stale'}
      - {series: 'headroom_problems{job="headroom",instance="10.0.0.1:7949",code="host_not_waking",severity="critical"}', values: '_x20 0x200 1x100'}
      - {series: 'headroom_problems{job="headroom",instance="10.0.0.5:7949",code="host_not_waking",severity="critical"}', values: '_x20 0x200 1x100'}
    promql_expr_test:
      - expr: count by (alertname, instance, code) (ALERTS)
        eval_time: 200m
        exp_samples:
          - {labels: '{alertname="HeadroomAgentDown",instance="10.0.0.4:7949"}', value: 1}
      - expr: count by (alertname, instance, code) (max_over_time(ALERTS{alertstate="firing"}[300m]))
        eval_time: 300m
        exp_samples:
          - {labels: '{alertname="HeadroomAgentDown",instance="10.0.0.4:7949"}', value: 1}
          - {labels: '{alertname="HeadroomProblem",code="host_not_waking"}', value: 1}
  - name: one alert after the other
    interval: 1m
    input_series:
      - {series: 'up{job="headroom",instance="hv2"}', values: '0x1500'}
      - {series: 'headroom_ready{job="headroom",instance="hv1"}', values: '0x1500'}
      - {series: 'headroom_paused{job="headroom",instance="hv1"}', values: '0x59 1x1441'}
      - {series: 'headroom_ready{job="headroom",instance="alone"}', values: '0x1500'}
      - {series: 'headroom_paused{job="headroom",instance="alone"}', values: '0x1500'}
      - {series: 'headroom_host_contention_probability{job="headroom",instance="hv1"}', values: '0.9x1500'}
      - {series: 'headroom_migrations_total{job="headroom",instance="hv1",outcome="aborted"}', values: '0x30 1 2 3 4x1500'}
      - {series: 'headroom_forecasts_exceeded_total{job="headroom",instance="hv1"}', values: '0+4x1500'}
      - {series: 'headroom_forecast_error_cores_count{job="headroom",instance="hv1"}', values: '0+20x1500'}
      - {series: 'headroom_certificate_expiry_timestamp_seconds{job="headroom",instance="hv1"}', values: '1296000x1500'}
      - {series: 'headroom_influxdb_points_total{job="headroom",instance="hv1",result="lost"}', values: '0x690 50x900'}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 32m
        exp_samples:
          - {labels: '{alertname="HeadroomAgentDown",instance="hv2"}', value: 1}
          - {labels: '{alertname="HeadroomContentionAhead",instance="hv1"}', value: 1}
          - {labels: '{alertname="HeadroomNotPlanning",instance="hv1"}', value: 1}
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="HeadroomAgentDown",instance="hv2"}', value: 1}
          - {labels: '{alertname="HeadroomContentionAhead",instance="hv1"}', value: 1}
          - {labels: '{alertname="HeadroomMigrationsFail",instance="hv1"}', value: 1}
          - {labels: '{alertname="HeadroomForecastsTooLow"}', value: 1}
      - expr: count(ALERTS{alertname="HeadroomInfluxDBLosesPoints"})
        eval_time: 700m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1500m
        exp_samples:
          - {labels: '{alertname="HeadroomAgentDown",instance="hv2"}', value: 1}
          - {labels: '{alertname="HeadroomContentionAhead",instance="hv1"}', value: 1}
          - {labels: '{alertname="HeadroomPaused"}', value: 1}
          - {labels: '{alertname="HeadroomForecastsTooLow"}', value: 1}

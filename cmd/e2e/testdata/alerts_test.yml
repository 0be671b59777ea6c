# Tests of the alert rules, for `promtool test rules`. Series have one value per minute.
rule_files: [../../../docs/monitoring/alerts.yml]
tests:
  - name: healthy cluster after a failover
    interval: 1m
    input_series:
      - {series: 'troupe_master_elected{instance="a"}', values: 1x4 stale}
      - {series: 'troupe_master_elected{instance="b"}', values: 0x5 1x25}
      - {series: 'troupe_troubles{severity="critical"}', values: 0x30}
      - {series: 'troupe_troubles{severity="warning"}', values: 0x30}
      - {series: 'troupe_actor_queue_longest_wait_seconds{instance="a",actor="master"}', values: 0.5x30}
      - {series: 'troupe_connections{instance="a"}', values: 80x30}
      - {series: 'troupe_connections_allowed{instance="a"}', values: 100x30}
    promql_expr_test:
      - {expr: &firing 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 5m, exp_samples: []}
      - {expr: *firing, eval_time: 6m, exp_samples: []}
      - {expr: *firing, eval_time: 30m, exp_samples: []}
  - name: all masters are down
    interval: 1m
    input_series:
      - {series: 'troupe_master_elected{instance="a"}', values: 1x4 stale}
      - {series: 'troupe_master_elected{instance="b"}', values: 0x4 stale}
    promql_expr_test:
      - {expr: *firing, eval_time: 5m, exp_samples: []}
      - {expr: *firing, eval_time: 6m, exp_samples: [{labels: '{alertname="TroupeMastersDown"}', value: 1}]}
      - {expr: *firing, eval_time: 30m, exp_samples: [{labels: '{alertname="TroupeMastersDown"}', value: 1}]}
  - name: no leader
    interval: 1m
    input_series:
      - {series: 'troupe_master_elected{instance="a"}', values: 1x4 stale}
      - {series: 'troupe_master_elected{instance="b"}', values: 0x30}
    promql_expr_test:
      - {expr: *firing, eval_time: 5m, exp_samples: []}
      - {expr: *firing, eval_time: 6m, exp_samples: [{labels: '{alertname="TroupeNobodyLeads"}', value: 1}]}
  - name: two leaders
    interval: 1m
    input_series:
      - {series: 'troupe_master_elected{instance="a"}', values: 1x30}
      - {series: 'troupe_master_elected{instance="b"}', values: 1x30}
    promql_expr_test:
      - {expr: *firing, eval_time: 1m, exp_samples: [{labels: '{alertname="TroupeSeveralLead"}', value: 1}]}
  - name: critical problem
    interval: 1m
    input_series:
      - {series: 'troupe_master_elected{instance="a"}', values: 1x30}
      - {series: 'troupe_troubles{severity="critical"}', values: 2x30}
    promql_expr_test:
      - {expr: *firing, eval_time: 1m, exp_samples: []}
      - {expr: *firing, eval_time: 2m, exp_samples: [{labels: '{alertname="TroupeTrouble"}', value: 1}]}
  - name: warning
    interval: 1m
    input_series:
      - {series: 'troupe_master_elected{instance="a"}', values: 1x30}
      - {series: 'troupe_troubles{severity="warning"}', values: 1x30}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m, exp_samples: []}
      - {expr: *firing, eval_time: 15m, exp_samples: [{labels: '{alertname="TroupeWarning"}', value: 1}]}
  - name: overloaded master
    interval: 1m
    input_series:
      - {series: 'troupe_master_elected{instance="a"}', values: 1x30}
      - {series: 'troupe_actor_queue_longest_wait_seconds{instance="a",actor="master"}', values: 2x30}
    promql_expr_test:
      - {expr: *firing, eval_time: 4m, exp_samples: []}
      - {expr: *firing, eval_time: 5m, exp_samples: [{labels: '{alertname="TroupeMasterIsBehind"}', value: 1}]}
  - name: connection limit
    interval: 1m
    input_series:
      - {series: 'troupe_master_elected{instance="a"}', values: 1x30}
      - {series: 'troupe_connections{instance="a",kind="agent"}', values: 41x30}
      - {series: 'troupe_connections{instance="a",kind="http"}', values: 40x30}
      - {series: 'troupe_connections_allowed{instance="a"}', values: 100x30}
    promql_expr_test:
      - {expr: *firing, eval_time: 4m, exp_samples: []}
      - {expr: *firing, eval_time: 5m, exp_samples: [{labels: '{alertname="TroupeConnectionsRunOut"}', value: 1}]}

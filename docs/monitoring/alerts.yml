# Alert rules for Prometheus. Adjust the thresholds to your cluster.
groups:
  - name: troupe
    rules:
      - alert: TroupeMastersDown
        expr: absent(troupe_master_elected)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No master responds
          description: All masters are down, or Prometheus can't read their metrics. Running tasks continue, but no new ones start.
      - alert: TroupeNobodyLeads
        expr: sum(troupe_master_elected) < 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No leading master
          description: Running tasks continue, but no new ones start. GET /health and the log of each master show the reason.
      - alert: TroupeSeveralLead
        expr: sum(troupe_master_elected) > 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: More than one leading master
          description: Check that all masters have the same --zk. Only one of them can write the masters' state.
      - alert: TroupeTrouble
        expr: max(troupe_troubles{severity="critical"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: '{{ $value }} critical problems'
          description: troupe trouble and the overview of the web UI list them with the next step.
      - alert: TroupeWarning
        expr: max(troupe_troubles{severity="warning"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} problems'
          description: troupe trouble lists them.
      - alert: TroupeMasterIsBehind
        expr: troupe_actor_queue_longest_wait_seconds{actor="master"} > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Messages to the master on {{ $labels.instance }} wait for more than one second
          description: The master needs more CPU time, or a framework sends too many messages.
      - alert: TroupeConnectionsRunOut
        expr: sum by (instance) (troupe_connections) > 0.8 * sum by (instance) (troupe_connections_allowed)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is close to its connection limit'
          description: Increase the limit of open files (LimitNOFILE= in the systemd unit).

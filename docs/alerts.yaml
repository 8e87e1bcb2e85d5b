# Prometheus alerting rules for rekindle's metrics. docs/metrics.md explains each.
groups:
- name: rekindle
  rules:
  - alert: RekindleDown
    expr: up{job="rekindle"} == 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "the agent on {{ $labels.instance }} cannot be reached"

  - alert: RekindleNotReady
    expr: rekindle_state{state="ready"} == 0
    for: 15m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.instance }} is not ready"
      description: "rekindle status on the node says why, and what to do"

  - alert: RekindleWarning
    expr: rekindle_warnings > 0
    for: 1h
    labels: {severity: info}
    annotations:
      summary: "{{ $labels.instance }} has the warning {{ $labels.reason }}"

  - alert: RekindleAddonFailed
    expr: rekindle_addon_objects{state="failed"} > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "{{ $value }} add-on objects could not be applied by {{ $labels.instance }}"

  - alert: RekindleNotApplied
    expr: time() - rekindle_last_apply_timestamp_seconds > 3600
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "no plan was applied on {{ $labels.instance }} for {{ $value | humanizeDuration }}"

  - alert: RekindleCertificateOverdue
    expr: time() - rekindle_certificate_renew_timestamp_seconds > 6 * 3600
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.path }} on {{ $labels.instance }} has been due for renewal for {{ $value | humanizeDuration }}"

  - alert: RekindleCertificateExpiring
    expr: rekindle_certificate_expiry_timestamp_seconds - time() < 7 * 86400
    for: 5m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.path }} on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"

  - alert: RekindleAuthorityExpiring
    expr: rekindle_authority_expiry_timestamp_seconds - time() < 90 * 86400
    for: 1h
    labels: {severity: warning}
    annotations:
      summary: "the authority {{ $labels.authority }} expires in {{ $value | humanizeDuration }}"

  # Until EC2 shows a node's instance and tags, which takes a minute or two, the node is refused and retries.
  - alert: RekindleJoinRefused
    expr: increase(rekindle_join_requests_total{reason!~"Granted|Busy|Unavailable"}[10m]) > 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} refuses nodes: {{ $labels.reason }}"

  - alert: RekindleJoinOverloaded
    expr: increase(rekindle_join_requests_total{reason=~"Busy|Unavailable"}[10m]) > 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} turns nodes away: {{ $labels.reason }}"

  - alert: RekindleStoreIncomplete
    expr: max by (job) (rekindle_store_faults) > 0
    for: 5m
    labels: {severity: critical}
    annotations:
      summary: "the store lacks something that a new node needs"
      description: "rekindle status STORE says what, and how to repair it"

  - alert: RekindleStoreUnchecked
    expr: max by (job) (rekindle_store_check_unknown) == 1
    for: 1h
    labels: {severity: warning}
    annotations:
      summary: "it is unknown whether the store can boot a node"

  # Every master exports every role, and a master's refusal binds all roles.
  - alert: RekindleRolloutRefused
    expr: max by (job) (rekindle_rollout_state{state="refused"})
    labels: {severity: warning}
    annotations:
      summary: "a node went back from the newest publication"
      description: "rekindle rollout status STORE says why, and what to do"

  - alert: RekindleRolloutUnusable
    expr: max by (job, role) (rekindle_rollout_state{state="unusable"})
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "nodes of the role {{ $labels.role }} cannot use the newest publication"

  # The join with rekindle_info selects the roles of masters and etcd nodes. Other roles wait for them, which does not count.
  - alert: RekindleRolloutStuck
    expr: |
      time() - max by (job, role) (rekindle_rollout_progress_timestamp_seconds) > 3600
      and on (job, role) (
        rekindle_rollout_state{state=~"trying|rolling"}
        or (rekindle_rollout_state{state="waiting"} and on (job, instance, role) rekindle_info)
        or (
          rekindle_rollout_state{state="waiting"}
          unless on (job) (rekindle_rollout_state{state!="stable"} and on (job, instance, role) rekindle_info)
        )
      )
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "the roll-out to the role {{ $labels.role }} has made no progress for {{ $value | humanizeDuration }}"

  # A node also pauses between attempts, so the rule covers the last few minutes.
  - alert: RekindleEtcdBlocked
    expr: |
      max_over_time(rekindle_etcd_waiting[5m]) == 1
      or on (job, instance) max_over_time(rekindle_reason{reason="EtcdBlocked"}[5m]) == 1
    for: 15m
    labels: {severity: critical}
    annotations:
      summary: "etcd on {{ $labels.instance }} is blocked from starting"
      description: "rekindle status on the node says what it waits for, and what to do"

  - alert: RekindleEtcdRecordGone
    expr: rekindle_etcd_decision{row="run without record"} == 1
    for: 5m
    labels: {severity: critical}
    annotations:
      summary: "the lineage of etcd {{ $labels.etcd }} is gone from the store"

  - alert: RekindleEtcdNoLeader
    expr: sum by (job, etcd) (rekindle_etcd_leads) == 0
    for: 10m
    labels: {severity: critical}
    annotations:
      summary: "no agent maintains etcd {{ $labels.etcd }}: it has no leader, or its agent is down"

  - alert: RekindleEtcdNewGeneration
    expr: |
      max by (job, etcd) (rekindle_etcd_generation)
      > min by (job, etcd) (min_over_time(rekindle_etcd_generation[1h]))
    labels: {severity: info}
    annotations:
      summary: "etcd {{ $labels.etcd }} was restored or rescued: it is at generation {{ $value }}"

  - alert: RekindleEtcdMemberMissing
    expr: |
      max by (job, etcd) (rekindle_etcd_members{role="voter"})
      < max by (job, etcd) (max_over_time(rekindle_etcd_members{role="voter"}[6h]))
      or max by (job, etcd) (rekindle_etcd_members{role="voter"}) % 2 == 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "etcd {{ $labels.etcd }} lacks a voter"

  - alert: RekindleEtcdMemberUnhealthy
    expr: |
      min by (job, etcd, member) (rekindle_etcd_member_healthy) == 0
      or max by (job, etcd, member) (rekindle_etcd_member_lost) == 1
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "member {{ $labels.member }} of etcd {{ $labels.etcd }} is unhealthy"

  - alert: RekindleEtcdMembersDiffer
    expr: rekindle_etcd_data_equal == 0
    labels: {severity: critical}
    annotations:
      summary: "the members of etcd {{ $labels.etcd }} hold different data"

  - alert: RekindleEtcdAlarmed
    expr: rekindle_etcd_alarms > 0
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: "etcd {{ $labels.etcd }} has raised {{ $labels.alarm }}"

  - alert: RekindleEtcdNearQuota
    expr: rekindle_etcd_db_bytes / rekindle_etcd_quota_bytes > 0.8
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "the database of {{ $labels.member }} of etcd {{ $labels.etcd }} uses {{ $value | humanizePercentage }} of its quota"

  # Only the leader reports on backups; without a leader, RekindleEtcdNoLeader fires.
  - alert: RekindleEtcdBackupMissing
    expr: |
      time() - max by (job, etcd) (rekindle_etcd_backup_timestamp_seconds)
      > 3 * max by (job, etcd) (rekindle_etcd_backup_interval_seconds)
    for: 5m
    labels: {severity: critical}
    annotations:
      summary: "the newest backup of etcd {{ $labels.etcd }} is {{ $value | humanizeDuration }} old"

  - alert: RekindleEtcdNoBackup
    expr: |
      max by (job, etcd) (rekindle_etcd_backups)
      unless max by (job, etcd) (rekindle_etcd_backup_timestamp_seconds)
    for: 45m
    labels: {severity: critical}
    annotations:
      summary: "etcd {{ $labels.etcd }} has no backup of its generation"

  - alert: RekindleEtcdDeltaLag
    expr: |
      max by (job, etcd) (timestamp(rekindle_etcd_delta_proved_timestamp_seconds) - rekindle_etcd_delta_proved_timestamp_seconds)
      > 60
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: "the last {{ $value | humanizeDuration }} of writes to etcd {{ $labels.etcd }} are not in the store"

  - alert: RekindleEtcdDrillFailed
    expr: rekindle_etcd_drill_failed == 1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "a backup of etcd {{ $labels.etcd }} could not be restored"

  - alert: RekindleEtcdDrillMissing
    expr: time() - max by (job, etcd) (rekindle_etcd_drill_timestamp_seconds) > 3 * 86400
    for: 1h
    labels: {severity: warning}
    annotations:
      summary: "no test restore of etcd {{ $labels.etcd }} has run for {{ $value | humanizeDuration }}"

  - alert: RekindleNoMaster
    expr: rekindle_discovery_masters == 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.instance }} knows of no live master"

  # Nodes that take no part in gossip have no such series.
  - alert: RekindleGossipApart
    expr: |
      1 + sum by (job, instance) (rekindle_gossip_members{state=~"alive|suspect"})
      < on (job) group_left 0.9 * (1 + max by (job) (sum by (job, instance) (rekindle_gossip_members{state=~"alive|suspect"})))
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} sees {{ $value }} nodes, and others see more"

  # A dead node stays listed for ten minutes unless it returns, so a nine-minute window fits within that at every scrape.
  - alert: RekindleGossipFlapping
    expr: |
      max by (job) (
        rekindle_gossip_changes_total{event="leave"} - rekindle_gossip_changes_total{event="leave"} offset 9m
        - on (job, instance) sum by (job, instance) (rekindle_gossip_members{state=~"dead|left"})
      ) > 3
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $value }} nodes died and came back within nine minutes"

  - alert: RekindleGossipForeign
    expr: increase(rekindle_gossip_refused_total{reason=~"key|label|cluster"}[10m]) > 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} receives gossip from outside this cluster: {{ $labels.reason }}"

  # Every proxy exports the drained counter, so it identifies the nodes that run one.
  - alert: RekindleAPIProxyNoBackend
    expr: rekindle_apiproxy_drained_total unless on (job, instance) (rekindle_apiproxy_backend_state{state="up"} == 1)
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: "no API server is up, as the proxy on {{ $labels.instance }} sees it"

  - alert: RekindleAPIProxyFailing
    expr: increase(rekindle_apiproxy_failures_total{reason=~"no_backend|dial_local|accept"}[5m]) > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "the API proxy on {{ $labels.instance }} turns clients away: {{ $labels.reason }}"

  # If the zone is missing, or Route 53 has not answered for six hours, the cluster relies on gossip alone.
  - alert: RekindleRoute53Failing
    expr: |
      rekindle_route53_available == 0
      and on (job, instance) (
        max_over_time(rekindle_route53_available[6h]) == 1
        or rekindle_route53_state{state=~"unfit|denied|throttled|failing"} == 1
      )
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "Route 53 does not accept writes from {{ $labels.instance }}"

  - alert: RekindleRoute53Foreign
    expr: max by (job) (rekindle_route53_foreign_records) > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "{{ $value }} names of the cluster belong to somebody else in its zone"

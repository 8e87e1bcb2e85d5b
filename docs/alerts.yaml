# Prometheus alerting rules for rekindle's metrics. docs/guides/monitor.md says how to use them.
# `make golden` writes the descriptions into docs/reference/metrics.md.
groups:
- name: rekindle
  rules:
  - alert: RekindleDown
    expr: up{job="rekindle"} == 0
    for: 5m
    labels: {severity: warning}
    annotations:
      # An alert about the whole cluster names the instances of its masters.
      instance_id: &instance >-
        {{ $which := `role=~"master|etcd"` }}{{ with $labels.instance }}{{ $which = printf "instance=%q" . }}{{ end }}
        {{- range $i, $node := printf "rekindle_info{job=%q,%s}" $labels.job $which | query }}{{ if $i }} {{ end }}
        {{- $node.Labels.exported_instance }}{{ else }}{{ $labels.instance }}{{ end }}
      runbook_url: "file:///usr/share/doc/rekindle/guides/runbooks.md#a-node-is-not-ready"
      summary: "the agent on {{ $labels.instance }} cannot be reached"
      description: >-
        Prometheus cannot reach the agent.
        What to do: run `systemctl status rekindle` on the node; check its `metrics.listen` and its security group.

  - alert: RekindleNotReady
    expr: rekindle_state{state="ready"} == 0
    for: 15m
    labels: {severity: critical}
    annotations:
      instance_id: *instance
      runbook_url: "file:///usr/share/doc/rekindle/guides/runbooks.md#a-node-is-not-ready"
      summary: "{{ $labels.instance }} is not ready"
      description: >-
        the node has been booting, degraded or failed for 15 minutes.
        What to do: `rekindle status` on the node shows the reason and the remedy.

  - alert: RekindleAuditLogNotUploaded
    expr: rekindle_warnings{reason="AuditLogNotUploaded"} > 0
    for: 10m
    labels: {severity: warning}
    annotations:
      instance_id: *instance
      runbook_url: "file:///usr/share/doc/rekindle/guides/runbooks.md#audit-records-are-not-stored"
      summary: "{{ $labels.instance }} does not store its audit records"
      description: >-
        audit records have not reached the store for 10 minutes, and may be lost.
        What to do: `rekindle status` on the master shows the remedy.

  - alert: RekindleWarning
    expr: rekindle_warnings > 0
    for: 1h
    labels: {severity: info}
    annotations:
      instance_id: *instance
      runbook_url: "file:///usr/share/doc/rekindle/guides/runbooks.md#a-node-is-not-ready"
      summary: "{{ $labels.instance }} has the warning {{ $labels.reason }}"
      description: >-
        a warning has lasted for an hour.
        What to do: `rekindle status` on the node shows the remedy.

  - alert: RekindleAddonFailed
    expr: rekindle_addon_objects{state="failed"} > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      instance_id: *instance
      runbook_url: "file:///usr/share/doc/rekindle/guides/runbooks.md#an-add-on-is-not-applied"
      summary: "{{ $value }} add-on objects could not be applied by {{ $labels.instance }}"
      description: >-
        for 15 minutes, add-on objects could not be applied.
        What to do: `rekindle status` on that master names the file, the line and the reason.

  - alert: RekindleNotApplied
    expr: time() - rekindle_last_apply_timestamp_seconds > 3600
    for: 5m
    labels: {severity: warning}
    annotations:
      instance_id: *instance
      runbook_url: "file:///usr/share/doc/rekindle/guides/runbooks.md#a-node-is-not-ready"
      summary: "no plan was applied on {{ $labels.instance }} for {{ $value | humanizeDuration }}"
      description: >-
        no plan was applied for an hour.
        What to do: `rekindle status` shows what the agent waits for.

  - alert: RekindleCertificateOverdue
    expr: time() - rekindle_certificate_renew_timestamp_seconds > 6 * 3600
    for: 5m
    labels: {severity: warning}
    annotations:
      instance_id: *instance
      runbook_url: "file:///usr/share/doc/rekindle/guides/runbooks.md#a-certificate-expires"
      summary: "{{ $labels.path }} on {{ $labels.instance }} has been due for renewal for {{ $value | humanizeDuration }}"
      description: >-
        a certificate should have been renewed six hours ago.
        What to do: the warning `CertificateNotRenewed` in `rekindle status` has the reason.

  - alert: RekindleCertificateExpiring
    expr: rekindle_certificate_expiry_timestamp_seconds - time() < 7 * 86400
    for: 5m
    labels: {severity: critical}
    annotations:
      instance_id: *instance
      runbook_url: "file:///usr/share/doc/rekindle/guides/runbooks.md#a-certificate-expires"
      summary: "{{ $labels.path }} on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
      description: >-
        a certificate expires in less than seven days.
        What to do: act now, because components cannot communicate once it expires. The warning `CertificateNotRenewed` in
        `rekindle status` has the reason.

  - alert: RekindleAuthorityExpiring
    expr: rekindle_authority_expiry_timestamp_seconds - time() < 90 * 86400
    for: 1h
    labels: {severity: warning}
    annotations:
      instance_id: *instance
      runbook_url: "file:///usr/share/doc/rekindle/guides/runbooks.md#a-certificate-expires"
      summary: "the CA {{ $labels.authority }} expires in {{ $value | humanizeDuration }}"
      description: >-
        a CA expires in less than 90 days.
        What to do: rotate it: `rekindle pki rotate`.

  # Until EC2 shows a node's instance and tags, which takes a minute or two, the node is refused and retries.
  - alert: RekindleJoinRefused
    expr: increase(rekindle_join_requests_total{reason!~"Granted|Busy|Unavailable"}[10m]) > 0
    for: 10m
    labels: {severity: warning}
    annotations:
      instance_id: *instance
      runbook_url: "file:///usr/share/doc/rekindle/guides/runbooks.md#nodes-cannot-join"
      summary: "{{ $labels.instance }} refuses nodes: {{ $labels.reason }}"
      description: >-
        a master has refused nodes for more than ten minutes.
        What to do: the master's journal names the instances: `journalctl -u rekindle -g 'join refused'`. Either `join` or the
        tags are wrong, or somebody else is trying to join.

  - alert: RekindleJoinOverloaded
    expr: increase(rekindle_join_requests_total{reason=~"Busy|Unavailable"}[10m]) > 0
    for: 10m
    labels: {severity: warning}
    annotations:
      instance_id: *instance
      runbook_url: "file:///usr/share/doc/rekindle/guides/runbooks.md#nodes-cannot-join"
      summary: "{{ $labels.instance }} turns nodes away: {{ $labels.reason }}"
      description: >-
        a master turns nodes away because it is overloaded, or cannot reach STS or EC2.
        What to do: the master's journal shows which of the two.

  - alert: RekindleStoreIncomplete
    expr: max by (job) (rekindle_store_faults) > 0
    for: 5m
    labels: {severity: critical}
    annotations:
      instance_id: *instance
      runbook_url: "file:///usr/share/doc/rekindle/guides/runbooks.md#the-store-is-incomplete"
      summary: "the store lacks something that a new node needs"
      description: >-
        the store lacks something that a new node needs.
        What to do: `rekindle status STORE` names it, and says how to repair it.

  - alert: RekindleStoreUnchecked
    expr: max by (job) (rekindle_store_check_unknown) == 1
    for: 1h
    labels: {severity: warning}
    annotations:
      instance_id: *instance
      runbook_url: "file:///usr/share/doc/rekindle/guides/runbooks.md#the-store-is-incomplete"
      summary: "it is unknown whether the store can boot a node"
      description: >-
        the store could not be checked for an hour.
        What to do: `rekindle status` on the leading master says why.

  # Every master exports every role, and a master's refusal binds all roles.
  - alert: RekindleRolloutRefused
    expr: max by (job) (rekindle_rollout_state{state="refused"})
    labels: {severity: warning}
    annotations:
      instance_id: *instance
      runbook_url: "file:///usr/share/doc/rekindle/guides/runbooks.md#a-roll-out-has-stopped"
      summary: "a node went back from the newest publication"
      description: >-
        a node became unhealthy with the newest publication, and went back.
        What to do: `rekindle rollout status STORE` names the node and the reason. Publish a correction, or run `rekindle rollout
        undo STORE`.

  - alert: RekindleRolloutUnusable
    expr: max by (job, role) (rekindle_rollout_state{state="unusable"})
    for: 15m
    labels: {severity: warning}
    annotations:
      instance_id: *instance
      runbook_url: "file:///usr/share/doc/rekindle/guides/runbooks.md#a-roll-out-has-stopped"
      summary: "nodes of the role {{ $labels.role }} cannot use the newest publication"
      description: >-
        for 15 minutes, a node has been unable to load, plan or fetch the newest publication.
        What to do: `rekindle rollout status STORE` names the node and the reason. Publish a correction, or run `rekindle rollout
        undo STORE`.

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
      instance_id: *instance
      runbook_url: "file:///usr/share/doc/rekindle/guides/runbooks.md#a-roll-out-has-stopped"
      summary: "the roll-out to the role {{ $labels.role }} has made no progress for {{ $value | humanizeDuration }}"
      description: >-
        a role has made no progress for an hour. A pause, the window and `rollout.mode` do not count, and neither does waiting for
        the masters.
        What to do: `rekindle rollout status STORE` shows which node has its turn, and why the others wait.

  # A node also pauses between attempts, so the rule covers the last few minutes.
  - alert: RekindleEtcdBlocked
    expr: |
      max_over_time(rekindle_etcd_waiting[5m]) == 1
      or on (job, instance) max_over_time(rekindle_reason{reason="EtcdBlocked"}[5m]) == 1
    for: 15m
    labels: {severity: critical}
    annotations:
      instance_id: *instance
      runbook_url: "file:///usr/share/doc/rekindle/guides/runbooks.md#etcd-is-blocked-or-has-no-leader"
      summary: "etcd on {{ $labels.instance }} is blocked from starting"
      description: >-
        for 15 minutes, a member has not been allowed to start, because this would endanger the cluster's data, or because
        something is missing.
        What to do: `rekindle status` on the node shows what it waits for, and the remedy.

  - alert: RekindleEtcdRecordGone
    expr: rekindle_etcd_decision{row="run without record"} == 1
    for: 5m
    labels: {severity: critical}
    annotations:
      instance_id: *instance
      runbook_url: "file:///usr/share/doc/rekindle/guides/runbooks.md#etcd-is-blocked-or-has-no-leader"
      summary: "the lineage of etcd {{ $labels.etcd }} is gone from the store"
      description: >-
        etcd runs, but its lineage is missing from the store.
        What to do: restore `etcd/*/lineage.json` from the older versions in the bucket, or run `rekindle etcd adopt`.

  - alert: RekindleEtcdNoLeader
    expr: sum by (job, etcd) (rekindle_etcd_leads) == 0
    for: 10m
    labels: {severity: critical}
    annotations:
      instance_id: *instance
      runbook_url: "file:///usr/share/doc/rekindle/guides/runbooks.md#etcd-is-blocked-or-has-no-leader"
      summary: "no agent maintains etcd {{ $labels.etcd }}: it has no leader, or its agent is down"
      description: >-
        no agent maintains the cluster, so there are no backups.
        What to do: there is no quorum, or the agents on the masters are down: run `rekindle status` and `rekindle etcd members`
        on a master.

  - alert: RekindleEtcdNewGeneration
    expr: |
      max by (job, etcd) (rekindle_etcd_generation)
      > min by (job, etcd) (min_over_time(rekindle_etcd_generation[1h]))
    labels: {severity: info}
    annotations:
      instance_id: *instance
      runbook_url: "file:///usr/share/doc/rekindle/guides/runbooks.md#a-member-of-etcd-is-missing"
      summary: "etcd {{ $labels.etcd }} was restored or rescued: it is at generation {{ $value }}"
      description: >-
        within the last hour, the cluster was restored, rescued or taken over.
        What to do: `built` in `rekindle status` on the node that did it shows the source. Nothing needs to be repaired, but find
        out why all masters were lost.

  - alert: RekindleEtcdMemberMissing
    expr: |
      max by (job, etcd) (rekindle_etcd_members{role="voter"})
      < max by (job, etcd) (max_over_time(rekindle_etcd_members{role="voter"}[6h]))
      or max by (job, etcd) (rekindle_etcd_members{role="voter"}) % 2 == 0
    for: 15m
    labels: {severity: warning}
    annotations:
      instance_id: *instance
      runbook_url: "file:///usr/share/doc/rekindle/guides/runbooks.md#a-member-of-etcd-is-missing"
      summary: "etcd {{ $labels.etcd }} lacks a voter"
      description: >-
        for 15 minutes, the cluster has had fewer voters than in the last six hours, or an even number of them, so it can survive
        the loss of fewer masters.
        What to do: check whether the Auto Scaling group could launch an instance, and run `rekindle status` there.

  - alert: RekindleEtcdMemberUnhealthy
    expr: |
      min by (job, etcd, member) (rekindle_etcd_member_healthy) == 0
      or max by (job, etcd, member) (rekindle_etcd_member_lost) == 1
    for: 10m
    labels: {severity: warning}
    annotations:
      instance_id: *instance
      runbook_url: "file:///usr/share/doc/rekindle/guides/runbooks.md#a-member-of-etcd-is-missing"
      summary: "member {{ $labels.member }} of etcd {{ $labels.etcd }} is unhealthy"
      description: >-
        for 10 minutes, a member has not answered, or has reported a problem; or it is lost and was not replaced.
        What to do: `rekindle status` on the leader's node shows the problem.

  - alert: RekindleEtcdMembersDiffer
    expr: rekindle_etcd_data_equal == 0
    labels: {severity: critical}
    annotations:
      instance_id: *instance
      runbook_url: "file:///usr/share/doc/rekindle/guides/runbooks.md#etcd-is-full-or-damaged"
      summary: "the members of etcd {{ $labels.etcd }} hold different data"
      description: >-
        members have different data.
        What to do: the warning `EtcdMembersDiffer` in `rekindle status` on that node names them.

  - alert: RekindleEtcdAlarmed
    expr: rekindle_etcd_alarms > 0
    for: 2m
    labels: {severity: critical}
    annotations:
      instance_id: *instance
      runbook_url: "file:///usr/share/doc/rekindle/guides/runbooks.md#etcd-is-full-or-damaged"
      summary: "etcd {{ $labels.etcd }} has raised {{ $labels.alarm }}"
      description: >-
        etcd has raised NOSPACE and accepts no writes, or CORRUPT.
        What to do: the warning `EtcdAlarm` in `rekindle status` has the remedy.

  - alert: RekindleEtcdNearQuota
    expr: rekindle_etcd_db_bytes / rekindle_etcd_quota_bytes > 0.8
    for: 15m
    labels: {severity: warning}
    annotations:
      instance_id: *instance
      runbook_url: "file:///usr/share/doc/rekindle/guides/runbooks.md#etcd-is-full-or-damaged"
      summary: "the database of {{ $labels.member }} of etcd {{ $labels.etcd }} uses {{ $value | humanizePercentage }} of its quota"
      description: >-
        a database uses more than 80 % of its quota.
        What to do: delete data that is not needed, or raise `etcd.quotaBytes`. The agent compacts and defragments by itself.

  # Only the leader reports on backups; without a leader, RekindleEtcdNoLeader fires.
  - alert: RekindleEtcdBackupMissing
    expr: |
      time() - max by (job, etcd) (rekindle_etcd_backup_timestamp_seconds)
      > 3 * max by (job, etcd) (rekindle_etcd_backup_interval_seconds)
    for: 5m
    labels: {severity: critical}
    annotations:
      instance_id: *instance
      runbook_url: "file:///usr/share/doc/rekindle/guides/runbooks.md#backups-fail"
      summary: "the newest backup of etcd {{ $labels.etcd }} is {{ $value | humanizeDuration }} old"
      description: >-
        the newest backup is older than three intervals.
        What to do: the warning `EtcdBackupFailing` in `rekindle status` on the leader's node has the reason.

  - alert: RekindleEtcdNoBackup
    expr: |
      max by (job, etcd) (rekindle_etcd_backups)
      unless max by (job, etcd) (rekindle_etcd_backup_timestamp_seconds)
    for: 45m
    labels: {severity: critical}
    annotations:
      instance_id: *instance
      runbook_url: "file:///usr/share/doc/rekindle/guides/runbooks.md#backups-fail"
      summary: "etcd {{ $labels.etcd }} has no backup of its generation"
      description: >-
        for 45 minutes, there has been no backup of this generation.
        What to do: the warning `EtcdNoBackup` in `rekindle status` on the leader's node has the reason.

  - alert: RekindleEtcdDeltaLag
    expr: |
      max by (job, etcd) (timestamp(rekindle_etcd_delta_proved_timestamp_seconds) - rekindle_etcd_delta_proved_timestamp_seconds)
      > 60
    for: 2m
    labels: {severity: warning}
    annotations:
      instance_id: *instance
      runbook_url: "file:///usr/share/doc/rekindle/guides/runbooks.md#backups-fail"
      summary: "the last {{ $value | humanizeDuration }} of writes to etcd {{ $labels.etcd }} are not in the store"
      description: >-
        writes from the last minute or more are not in the store.
        What to do: the warning `EtcdDeltaLag` has the reason, if it is known.

  - alert: RekindleEtcdDrillFailed
    expr: rekindle_etcd_drill_failed == 1
    for: 5m
    labels: {severity: warning}
    annotations:
      instance_id: *instance
      runbook_url: "file:///usr/share/doc/rekindle/guides/runbooks.md#backups-fail"
      summary: "a backup of etcd {{ $labels.etcd }} could not be restored"
      description: >-
        the last test restore of a backup failed.
        What to do: run `rekindle etcd verify` on that backup, and keep older ones.

  - alert: RekindleEtcdDrillMissing
    expr: time() - max by (job, etcd) (rekindle_etcd_drill_timestamp_seconds) > 3 * 86400
    for: 1h
    labels: {severity: warning}
    annotations:
      instance_id: *instance
      runbook_url: "file:///usr/share/doc/rekindle/guides/runbooks.md#backups-fail"
      summary: "no test restore of etcd {{ $labels.etcd }} has run for {{ $value | humanizeDuration }}"
      description: >-
        there has been no test restore for three days.
        What to do: see the journal of the leader's node: `journalctl -u rekindle -g drill`.

  - alert: RekindleNoMaster
    expr: rekindle_discovery_masters == 0
    for: 1m
    labels: {severity: critical}
    annotations:
      instance_id: *instance
      runbook_url: "file:///usr/share/doc/rekindle/guides/runbooks.md#the-api-is-out-of-reach"
      summary: "{{ $labels.instance }} knows of no live master"
      description: >-
        for a minute, a node has known no live master, so nothing on it can reach the API.
        What to do: run `rekindle status` on a master; check that the security groups let the node reach TCP and UDP port 3987
        there.

  # Nodes that take no part in gossip have no such series.
  - alert: RekindleGossipApart
    expr: |
      1 + sum by (job, instance) (rekindle_gossip_members{state=~"alive|suspect"})
      < on (job) group_left 0.9 * (1 + max by (job) (sum by (job, instance) (rekindle_gossip_members{state=~"alive|suspect"})))
    for: 10m
    labels: {severity: warning}
    annotations:
      instance_id: *instance
      runbook_url: "file:///usr/share/doc/rekindle/guides/runbooks.md#nodes-do-not-see-each-other"
      summary: "{{ $labels.instance }} sees {{ $value }} nodes, and others see more"
      description: >-
        for ten minutes, a node has seen fewer than 90 % of the nodes that another one sees: the network between some of them is
        broken, or the node is not reachable.
        What to do: `rekindle status --peers` on it and on a master shows which nodes are missing. Then check security groups and
        network ACLs for TCP and UDP port 3987, in both directions.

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
      instance_id: *instance
      runbook_url: "file:///usr/share/doc/rekindle/guides/runbooks.md#nodes-do-not-see-each-other"
      summary: "{{ $value }} nodes died and came back within nine minutes"
      description: >-
        more than three nodes died and returned within nine minutes: probes are lost, or nodes have too little CPU time. If more
        than 500 nodes are lost at once, this alert can be wrong.
        What to do: run `rekindle status --peers --state suspect,dead`; `rekindle_gossip_lateness` shows which nodes are late
        themselves.

  - alert: RekindleGossipForeign
    expr: increase(rekindle_gossip_refused_total{reason=~"key|label|cluster"}[10m]) > 0
    for: 10m
    labels: {severity: warning}
    annotations:
      instance_id: *instance
      runbook_url: "file:///usr/share/doc/rekindle/guides/runbooks.md#nodes-do-not-see-each-other"
      summary: "{{ $labels.instance }} receives gossip from outside this cluster: {{ $labels.reason }}"
      description: >-
        for ten minutes, packets have arrived that are encrypted with an unknown key, or belong to another cluster.
        What to do: the journal has their source: `journalctl -u rekindle -g 'gossip: refused'`. It is a node with an old key or
        with the configuration of another cluster, or not one of your nodes.

  # Every proxy exports the drained counter, so it identifies the nodes that run one.
  - alert: RekindleAPIProxyNoBackend
    expr: rekindle_apiproxy_drained_total unless on (job, instance) (rekindle_apiproxy_backend_state{state="up"} == 1)
    for: 2m
    labels: {severity: critical}
    annotations:
      instance_id: *instance
      runbook_url: "file:///usr/share/doc/rekindle/guides/runbooks.md#the-api-is-out-of-reach"
      summary: "no API server is up, as the proxy on {{ $labels.instance }} sees it"
      description: >-
        for two minutes, the API proxy of a node has had no API server that is up.
        What to do: `rekindle status` on the node lists them with their states.

  - alert: RekindleAPIProxyFailing
    expr: increase(rekindle_apiproxy_failures_total{reason=~"no_backend|dial_local|accept"}[5m]) > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      instance_id: *instance
      runbook_url: "file:///usr/share/doc/rekindle/guides/runbooks.md#the-api-is-out-of-reach"
      summary: "the API proxy on {{ $labels.instance }} turns clients away: {{ $labels.reason }}"
      description: >-
        for five minutes, the API proxy of a node has turned clients away: no API server accepts connections, or the machine has
        no descriptors, ports or memory left.
        What to do: the label `reason` shows which; the journal of the node has details.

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
      instance_id: *instance
      runbook_url: "file:///usr/share/doc/rekindle/guides/runbooks.md#route-53-is-not-updated"
      summary: "Route 53 does not accept writes from {{ $labels.instance }}"
      description: >-
        for 15 minutes, Route 53 has refused, throttled or failed the requests of a master, or has not answered although it did
        within the last six hours. The nodes' own names do not depend on it.
        What to do: the warning or the section DISCOVERY in `rekindle status` on the master has the reason. If you do not want to
        use Route 53, set `discovery.mode` to gossip.

  - alert: RekindleRoute53Foreign
    expr: max by (job) (rekindle_route53_foreign_records) > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      instance_id: *instance
      runbook_url: "file:///usr/share/doc/rekindle/guides/runbooks.md#route-53-is-not-updated"
      summary: "{{ $value }} names of the cluster belong to somebody else in its zone"
      description: >-
        names of the cluster have records in its zone that rekindle does not own.
        What to do: `rekindle status` on a master lists them.

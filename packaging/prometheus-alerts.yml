# Alert rules for Prometheus. Add this file to `rule_files`, and scrape every node's HTTP port in a
# job named `kvorum`. docs/reference/metrics.md describes the metrics.
groups:
  - name: kvorum
    rules:
      - alert: KvorumNodeDown
        expr: up{job="kvorum"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.instance }} does not respond
          description: Check the process, its log and the network. Further failures may cost the majority.

      # A target that leaves service discovery, such as a pending or deleted pod, has no `up`.
      - alert: KvorumNodeMissing
        expr: >-
          max by (job, namespace, cluster_id) (kvorum_members)
          - count by (job, namespace, cluster_id) (kvorum_members) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: >-
            Cluster {{ $labels.cluster_id }} has {{ $value }} members that report no metrics
          description: Look for pending or deleted pods, and check that every node is scraped.

      - alert: KvorumClusterMissing
        expr: >-
          count by (job, namespace, cluster_id) (last_over_time(kvorum_members[1d]))
          unless count by (job, namespace, cluster_id) (kvorum_members)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: >-
            No node of cluster {{ $labels.cluster_id }} reports metrics any more
          description: If you have deleted the cluster, silence this alert. It ends after a day.

      - alert: KvorumNoTargets
        expr: absent(up{job="kvorum"})
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The job kvorum has no targets
          description: All nodes have left service discovery, or the job has another name.

      # As in `kvorum status`, the best view counts: a node may only be partitioned from the others.
      - alert: KvorumDataUnavailable
        expr: max by (job, namespace, cluster_id) (kvorum_data_available) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            Data of cluster {{ $labels.cluster_id }} is unavailable
          description: kvorum status names the cause and the remedy.

      - alert: KvorumDatabaseFull
        expr: max by (job, namespace, cluster_id) (kvorum_problems{kind="database-full"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            A keyspace of cluster {{ $labels.cluster_id }} is at its maxmemory, and refuses writes
          description: kvorum status names the keyspace, and the command that raises its limit.

      - alert: KvorumMoveStuck
        expr: max by (job, namespace, cluster_id) (kvorum_problems{kind="move-stuck"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: >-
            A move of replicas in cluster {{ $labels.cluster_id }} cannot continue
          description: kvorum status names what it waits for.

      - alert: KvorumNotReady
        expr: kvorum_ready == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.instance }} does not serve {{ $labels.requests }}
          description: /readyz and kvorum status report the reason.

      # A node reports the first metric only for its own replicas, and all of those may be down.
      - alert: KvorumNoLeader
        expr: kvorum_partition_leader == 0 or ignoring (keyspace) kvorum_placement_leader == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.instance }} knows no leader of partition {{ $labels.partition }}
          description: A majority is down, or the node is partitioned from it.

      # By default, healing begins after ten minutes.
      - alert: KvorumReplicaMissing
        expr: kvorum_placement_live_replicas < kvorum_placement_wanted_replicas
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: >-
            Partition {{ $labels.partition }} of {{ $labels.keyspace }} has too few live replicas
          description: kvorum members reports the progress of healing, or why nothing moves.

      - alert: KvorumIntegrityAlarm
        expr: kvorum_partition_alarm == 1
        labels: {severity: critical}
        annotations:
          summary: >-
            Partition {{ $labels.partition }} on {{ $labels.instance }} has diverged or is damaged
          description: See Replica divergence and corruption in docs/operating/troubleshooting.md.

      - alert: KvorumReplicaRepaired
        expr: increase(kvorum_partition_repairs_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: >-
            Partition {{ $labels.partition }} on {{ $labels.instance }} was repaired
          description: Check the machine's memory and disk.

      - alert: KvorumPeerLinkDown
        expr: kvorum_peer_up == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} cannot reach node {{ $labels.peer }}
          description: The logs of both nodes give the reason.

      - alert: KvorumNodeCannotVote
        expr: (kvorum_voter == 0 unless kvorum_voter_expected == 0) or kvorum_disk_lost == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} does not vote
          description: The node is still joining, or is catching up after it lost its disk.

      - alert: KvorumMembershipChangeStuck
        expr: max by (job, namespace, cluster_id) (kvorum_membership_changing) == 1
        for: 2h
        labels: {severity: warning}
        annotations:
          summary: >-
            A membership change of cluster {{ $labels.cluster_id }} has lasted 2 hours
          description: kvorum members list shows its progress, and the nodes that it waits for.

      - alert: KvorumMixedVersions
        expr: >-
          count by (job, namespace, cluster_id)
          (count by (job, namespace, cluster_id, version) (kvorum_node_info)) > 1
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: >-
            The nodes of cluster {{ $labels.cluster_id }} have run different versions for a day
          description: Finish the upgrade or roll it back. See docs/operating/upgrading.md.

      - alert: KvorumBackupTooOld
        expr: >-
          time() - (max by (job, namespace, cluster_id) (kvorum_last_backup_timestamp_seconds) > 0)
          > 30 * 3600
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            The last backup of cluster {{ $labels.cluster_id }} is more than 30 hours old
          description: Check the log of the job that runs kvorum backup.

      - alert: KvorumNoBackup
        expr: max by (job, namespace, cluster_id) (kvorum_last_backup_timestamp_seconds) == 0
        for: 30h
        labels: {severity: warning}
        annotations:
          summary: >-
            Cluster {{ $labels.cluster_id }} has never been backed up
          description: See docs/operating/backup.md. Remove this rule if the data is only a cache.

      - alert: KvorumHistoryBehind
        expr: >-
          time() - (max by (job, namespace, cluster_id) (kvorum_history_timestamp_seconds) > 0)
          > 5 * 60
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            The history of cluster {{ $labels.cluster_id }} is more than five minutes behind
          description: >-
            Check the log of kvorum backup --follow. If you have stopped it for good, run
            kvorum backup --forget.

      - alert: KvorumFrequentElections
        expr: increase(kvorum_elections_total[5m]) > 0
        for: 20m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} keeps observing leader elections
          description: Disk or network latency may exceed election_timeout_ms.

      - alert: KvorumReplicaStale
        expr: max without (keyspace, source) (kvorum_staleness_seconds) > 30
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Replica {{ $labels.replica }} is more than 30 s behind
          description: Reads at weak consistency levels return old data there.

      - alert: KvorumRequestsFailing
        expr: >-
          rate(kvorum_errors_total{code=~"NOLEADER|NOQUORUM|TIMEOUT|UNKNOWN|BUSY|DISKFULL|OOM"}[2m])
          > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} keeps returning {{ $labels.code }} errors
          description: See Common errors in docs/operating/troubleshooting.md.

      - alert: KvorumSlowWrites
        expr: >-
          histogram_quantile(0.99,
          rate(kvorum_request_duration_seconds_bucket{kind="write"}[5m])) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            1% of the writes on {{ $labels.instance }} take more than 500 ms
          description: Check disk latency, network latency and SLOWLOG.

      - alert: KvorumDiskStalled
        expr: max_over_time(kvorum_disk_stalled[2m]) == 1
        labels: {severity: critical}
        annotations:
          summary: >-
            The disk of {{ $labels.instance }} has stalled
          description: The node stores nothing. Check its volume, and stop no other node.

      - alert: KvorumSlowDiskSyncs
        expr: histogram_quantile(0.99, rate(kvorum_disk_sync_duration_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            1% of the disk syncs on {{ $labels.instance }} take more than 250 ms
          description: The disk is overloaded, throttled or failing. Writes wait for these syncs.

      - alert: KvorumKeyMemoryLow
        expr: >-
          kvorum_key_memory_bytes > 0.8 * (kvorum_key_memory_limit_bytes > 0)
          unless kvorum_key_memory_evicts == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Keys fill more than 80% of the memory that {{ $labels.instance }} has for them
          description: >-
            At the limit, its largest keyspace accepts no new keys. Delete keys or add memory.

      - alert: KvorumExpiredKeysRetained
        expr: kvorum_key_memory_awaited_node > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.instance }} cannot free expired leaderless keys without node {{ $value }}
          description: >-
            Keys fill more than half of their memory. Bring that node back, or remove it with
            KV.MEMBERS REMOVE {{ $value }} FORCE.

      - alert: KvorumDiskSpaceLow
        expr: kvorum_disk_free_bytes < 2 * kvorum_disk_reserve_bytes
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            The disk of {{ $labels.instance }} is almost full
          description: The node rejects writes when free space falls below reserve_bytes.

      - alert: KvorumDiskFillingUp
        expr: predict_linear(kvorum_disk_free_bytes[1h], 6 * 3600) < kvorum_disk_reserve_bytes
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: >-
            The disk of {{ $labels.instance }} will be full within 6 hours
          description: Delete data or add space.

      - alert: KvorumConnectionsRefused
        expr: increase(kvorum_connections_refused_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} rejects connections
          description: Clients have reached the connection limit or a quota.

      - alert: KvorumRestarting
        expr: changes(process_start_time_seconds{job="kvorum"}[15m]) > 2
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} restarts repeatedly
          description: Check its log, and the kernel's log for out-of-memory kills.

      - alert: KvorumClockSkew
        expr: abs(kvorum_clock_ahead_seconds) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            The clock of {{ $labels.instance }} differs from those of the other nodes
          description: Check time synchronization.

      # By default, cert-manager renews a certificate 30 days before it expires.
      - alert: KvorumCertificateExpiresSoon
        expr: kvorum_tls_certificate_expiry_timestamp_seconds - time() < 21 * 86400
        labels: {severity: warning}
        annotations:
          summary: >-
            The TLS certificate of {{ $labels.instance }} expires within 21 days
          description: Renew it. The node reloads its files by itself.
            See Rotating certificates in docs/operating/security.md.

      - alert: KvorumCertificateExpiryImminent
        expr: kvorum_tls_certificate_expiry_timestamp_seconds - time() < 3 * 86400
        labels: {severity: critical}
        annotations:
          summary: >-
            The TLS certificate of {{ $labels.instance }} expires within 3 days
          description: Once it has expired, clients and other nodes cannot connect.

      - alert: KvorumUnauthenticated
        expr: kvorum_open_to_network == 1 or kvorum_peer_port_unauthenticated == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            Other machines can use {{ $labels.instance }} without authentication
          description: See docs/operating/security.md.

# Made from the table of metrics; see ../monitoring.md.
groups:
    - name: ister
      rules:
        - alert: IsterBrokerNotReady
          annotations:
            description: 'Run `ister admin cluster health`: it names the cause and what to do.'
            summary: Broker {{ $labels.instance }} does not serve.
          expr: ister_node_ready == 0
          for: 2m
          labels:
            severity: critical
        - alert: IsterBrokerDown
          annotations:
            description: 'Run `ister admin cluster health`: it names the cause and what to do.'
            summary: Broker {{ $labels.instance }} does not answer.
          expr: (up{job!=""} == 0 and on (cluster, namespace, job, service, instance) last_over_time(ister_node_ready[1d])) or up{job=~"(.*[^a-z])?ister([^a-z].*)?"} == 0
          for: 2m
          labels:
            severity: critical
        - alert: IsterClusterDown
          annotations:
            description: 'Run `ister admin cluster health`: it names the cause and what to do.'
            summary: No broker answers. {{ $labels.job }} {{ $labels.namespace }} {{ $labels.cluster }} {{ $labels.cluster_id }}
          expr: ((group by (cluster, namespace, job, service) (last_over_time(ister_node_ready[1d])) or group by (cluster, namespace, job, service) (up{job=~"(.*[^a-z])?ister([^a-z].*)?"})) unless on (cluster, namespace, job, service) ister_node_ready) or on () absent(ister_node_ready)
          for: 2m
          labels:
            severity: critical
        - alert: IsterNoController
          annotations:
            description: 'Run `ister admin cluster health`: it names the cause and what to do.'
            summary: 'No broker is the controller: nothing can be changed. {{ $labels.job }} {{ $labels.namespace }} {{ $labels.cluster }} {{ $labels.cluster_id }}'
          expr: max by (cluster, namespace, job, service, cluster_id) (ister_cluster_has_controller) < 1 or (sum by (cluster, namespace, job, service) (ister_node_is_controller) < 1 unless on (cluster, namespace, job, service) ister_cluster_has_controller)
          for: 1m
          labels:
            severity: critical
        - alert: IsterMetadataForked
          annotations:
            description: 'Run `ister admin cluster health`: it names the cause and what to do.'
            summary: The metadata of {{ $labels.instance }} differs from that of other brokers.
          expr: ister_node_metadata_forked > 0 or ister_node_metadata_disputed > 0
          for: 1m
          labels:
            severity: critical
        - alert: IsterMetadataHealed
          annotations:
            description: 'Run `ister admin cluster health`: it names the cause and what to do.'
            summary: The metadata of {{ $labels.instance }} had forked. It may keep records that no other broker has.
          expr: ister_node_metadata_healed > 0 unless ister_node_metadata_healed offset 1h > 0
          for: 0m
          labels:
            severity: warning
        - alert: IsterPartitionsOffline
          annotations:
            description: 'Run `ister admin cluster health`: it names the cause and what to do.'
            summary: '{{ $value }} partitions have no leader: they can be neither read nor written. {{ $labels.job }} {{ $labels.namespace }} {{ $labels.cluster }} {{ $labels.cluster_id }}'
          expr: max by (cluster, namespace, job, service, cluster_id) (ister_cluster_offline_partition_count) > 0
          for: 1m
          labels:
            severity: critical
        - alert: IsterWritesRefused
          annotations:
            description: 'Run `ister admin cluster health`: it names the cause and what to do.'
            summary: '{{ $value }} partitions on {{ $labels.instance }} refuse writes with acks=all: they are below min.insync.replicas.'
          expr: ister_replica_under_min_isr_count > 0
          for: 1m
          labels:
            severity: critical
        - alert: IsterCopiesOffline
          annotations:
            description: 'Run `ister admin cluster health`: it names the cause and what to do.'
            summary: '{{ $value }} replicas on {{ $labels.instance }} are offline.'
          expr: ister_replica_count{role="offline"} > 0
          for: 1m
          labels:
            severity: critical
        - alert: IsterCopiesBehind
          annotations:
            description: 'Run `ister admin cluster health`: it names the cause and what to do.'
            summary: '{{ $value }} partitions on {{ $labels.instance }} have been under-replicated for ten minutes.'
          expr: ister_replica_under_replicated_count > 0
          for: 10m
          labels:
            severity: warning
        - alert: IsterDiskFaults
          annotations:
            description: 'Run `ister admin cluster health`: it names the cause and what to do.'
            summary: The disk of {{ $labels.instance }} failed.
          expr: increase(ister_replica_faults_total[10m]) > 0
          for: 0m
          labels:
            severity: critical
        - alert: IsterDiskLow
          annotations:
            description: 'Run `ister admin cluster health`: it names the cause and what to do.'
            summary: The disk of {{ $labels.instance }} is nearly full.
          expr: (ister_disk_fill_ratio or 1 - ister_disk_free_bytes / ister_disk_capacity_bytes) >= 0.9
          for: 5m
          labels:
            severity: warning
        - alert: IsterCertificateEnds
          annotations:
            description: 'Run `ister admin cluster health`: it names the cause and what to do.'
            summary: The {{ $labels.of }} certificate of {{ $labels.instance }} ends within a week.
          expr: ister_certificate_remaining_seconds < 7 * 86400
          for: 1h
          labels:
            severity: warning
        - alert: IsterTransactionHangs
          annotations:
            description: 'Run `ister admin cluster health`: it names the cause and what to do.'
            summary: A transaction on {{ $labels.instance }} has been open for more than 15 minutes; readers wait for it.
          expr: ister_transaction_oldest_seconds > 900
          for: 5m
          labels:
            severity: warning
        - alert: IsterDeadLettersWait
          annotations:
            description: 'Run `ister admin cluster health`: it names the cause and what to do.'
            summary: '{{ $value }} records of share group {{ $labels.group }} cannot be written to {{ $labels.topic }}.'
          expr: ister_share_dead_letters_waiting_records > 0
          for: 5m
          labels:
            severity: critical
        - alert: IsterGroupLimitNear
          annotations:
            description: 'Run `ister admin cluster health`: it names the cause and what to do.'
            summary: Groups on {{ $labels.instance }} use more than four fifths of the limit {{ $labels.limit }}.
          expr: ister_group_limit_used{limit!="transactional_id_bytes"} > 0.8 * ister_group_limit_max
          for: 15m
          labels:
            severity: warning
        - alert: IsterStandbyBehind
          annotations:
            description: 'Run `ister admin cluster health`: it names the cause and what to do.'
            summary: Standby topic {{ $labels.topic }} on {{ $labels.instance }} is more than five minutes behind its source.
          expr: ister_standby_lag_seconds > 300
          for: 5m
          labels:
            severity: warning
        - alert: IsterRemoteStoreDown
          annotations:
            description: 'Run `ister admin cluster health`: it names the cause and what to do.'
            summary: 'Requests of {{ $labels.instance }} to the remote store fail: old records cannot be read, and its disk fills.'
          expr: ister_remote_store_up == 0
          for: 5m
          labels:
            severity: critical
        - alert: IsterRemoteUploadsBehind
          annotations:
            description: 'Run `ister admin cluster health`: it names the cause and what to do.'
            summary: '{{ $value | humanize1024 }}B on {{ $labels.instance }} are not in the remote store, and the backlog grows.'
          expr: ister_remote_pending_bytes > 0.05 * ister_disk_capacity_bytes and delta(ister_remote_pending_bytes[15m]) > 0
          for: 15m
          labels:
            severity: warning
        - alert: IsterRemoteObjectsDamaged
          annotations:
            description: 'Run `ister admin cluster health`: it names the cause and what to do.'
            summary: '{{ $value }} partitions on {{ $labels.instance }} have a missing or damaged object in the remote store.'
          expr: ister_remote_damaged_partition_count > 0
          for: 0m
          labels:
            severity: critical

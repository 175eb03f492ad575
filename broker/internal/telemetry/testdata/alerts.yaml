# promtool test rules broker/internal/telemetry/testdata/alerts.yaml
# Series have a sample a minute, as with Prometheus's default interval. Each test lists every alert that fires.
rule_files: [../../../../docs/operate/monitoring/prometheus-alerts.yaml]
evaluation_interval: 1m
tests:
  - name: a healthy cluster with a job for each broker, beside another program that is down
    interval: 1m
    input_series:
      - {series: 'up{job="ister-1",instance="a"}', values: 1+0x20}
      - {series: 'up{job="ister-2",instance="b"}', values: 1+0x20}
      - {series: 'up{job="register",instance="x"}', values: 0+0x20}
      - {series: 'ister_node_ready{job="ister-1",instance="a"}', values: 1+0x20}
      - {series: 'ister_node_ready{job="ister-2",instance="b"}', values: 1+0x20}
      - {series: 'ister_node_is_controller{job="ister-1",instance="a"}', values: 1+0x20}
      - {series: 'ister_node_is_controller{job="ister-2",instance="b"}', values: 0+0x20}
      - {series: 'ister_cluster_has_controller{job="ister-1",instance="a",cluster_id="c"}', values: 1+0x20}
      - {series: 'ister_cluster_has_controller{job="ister-2",instance="b",cluster_id="c"}', values: 1+0x20}
      - {series: 'ister_cluster_offline_partition_count{job="ister-1",cluster_id="c"}', values: 0+0x9 3 0+0x9}
    promql_expr_test:
      - expr: &firing count by (alertname, job, namespace, cluster_id) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: []

  - name: every broker of one cluster is dead, under a job of any name, and another cluster lives
    interval: 1m
    input_series:
      - {series: 'up{job="queue",instance="a"}', values: 1+0x4 0+0x60}
      - {series: 'up{job="queue",instance="b"}', values: 1+0x4 0+0x60}
      - {series: 'ister_node_ready{job="queue",instance="a"}', values: 1+0x4 stale}
      - {series: 'ister_node_ready{job="queue",instance="b"}', values: 1+0x4 stale}
      - {series: 'ister_node_ready{job="other",instance="c"}', values: 1+0x65}
    promql_expr_test:
      - expr: *firing
        eval_time: 1h
        exp_samples:
          - {labels: '{alertname="IsterBrokerDown",job="queue"}', value: 2}
          - {labels: '{alertname="IsterClusterDown",job="queue"}', value: 1}

  - name: the brokers never started
    interval: 1m
    input_series:
      - {series: 'up{job="ister",instance="a"}', values: 0+0x10}
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="IsterBrokerDown",job="ister"}', value: 1}
          - {labels: '{alertname="IsterClusterDown",job="ister"}', value: 1}

  - name: Prometheus has no target
    interval: 1m
    input_series: []
    promql_expr_test:
      - {expr: *firing, eval_time: 5m, exp_samples: [{labels: '{alertname="IsterClusterDown"}', value: 1}]}

  - name: the pods of one namespace are gone with their targets, and one of the other has a new address
    interval: 1m
    input_series:
      - {series: 'ister_node_ready{job="ister",namespace="shop",instance="a"}', values: 1+0x4 stale}
      - {series: 'ister_node_ready{job="ister",namespace="lab",instance="b"}', values: 1+0x4 stale}
      - {series: 'ister_node_ready{job="ister",namespace="lab",instance="c"}', values: _x5 1+0x10}
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples: [{labels: '{alertname="IsterClusterDown",job="ister",namespace="shop"}', value: 1}]

  - name: a second cluster hides no missing controller, in the same job or with older brokers
    interval: 1m
    input_series:
      - {series: 'ister_node_ready{job="ister",instance="a"}', values: 1+0x10}
      - {series: 'ister_node_is_controller{job="ister",instance="a"}', values: 1+0x10}
      - {series: 'ister_node_is_controller{job="ister",instance="b"}', values: 0+0x10}
      - {series: 'ister_cluster_has_controller{job="ister",instance="a",cluster_id="well"}', values: 1+0x10}
      - {series: 'ister_cluster_has_controller{job="ister",instance="b",cluster_id="ill"}', values: 0+0x10}
      - {series: 'ister_node_is_controller{job="old",instance="c"}', values: 0+0x10}
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="IsterNoController",job="ister",cluster_id="ill"}', value: 1}
          - {labels: '{alertname="IsterNoController",job="old"}', value: 1}

  - name: partitions stay without a leader while the controller changes
    interval: 1m
    input_series:
      - {series: 'ister_node_ready{job="ister",instance="a"}', values: 1+0x10}
      - {series: 'ister_cluster_offline_partition_count{job="ister",instance="a",cluster_id="c"}', values: 2+0x4 stale}
      - {series: 'ister_cluster_offline_partition_count{job="ister",instance="b",cluster_id="c"}', values: _x5 2+0x5}
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
        exp_samples: [{labels: '{alertname="IsterPartitionsOffline",job="ister",cluster_id="c"}', value: 1}]

  - name: one broker has every other trouble
    interval: 1m
    input_series:
      - {series: 'ister_node_ready{instance="a"}', values: 0+0x70}
      - {series: 'ister_replica_under_min_isr_count{instance="a"}', values: 1+0x70}
      - {series: 'ister_replica_count{instance="a",role="offline"}', values: 1+0x70}
      - {series: 'ister_replica_under_replicated_count{instance="a"}', values: 1+0x70}
      - {series: 'ister_replica_faults_total{instance="a",reason="sync"}', values: 0+0x60 1+0x9}
      - {series: 'ister_disk_free_bytes{instance="a"}', values: 5+0x70}
      - {series: 'ister_disk_capacity_bytes{instance="a"}', values: 100+0x70}
      - {series: 'ister_certificate_remaining_seconds{instance="a",of="ca"}', values: 86400+0x70}
      - {series: 'ister_transaction_oldest_seconds{instance="a"}', values: 0+60x70}
      - {series: 'ister_standby_lag_seconds{instance="a",topic="t"}', values: 0+60x70}
    promql_expr_test:
      - expr: *firing
        eval_time: 65m
        exp_samples:
          - {labels: '{alertname="IsterBrokerNotReady"}', value: 1}
          - {labels: '{alertname="IsterWritesRefused"}', value: 1}
          - {labels: '{alertname="IsterCopiesOffline"}', value: 1}
          - {labels: '{alertname="IsterCopiesBehind"}', value: 1}
          - {labels: '{alertname="IsterDiskFaults"}', value: 1}
          - {labels: '{alertname="IsterDiskLow"}', value: 1}
          - {labels: '{alertname="IsterCertificateEnds"}', value: 1}
          - {labels: '{alertname="IsterTransactionHangs"}', value: 1}
          - {labels: '{alertname="IsterStandbyBehind"}', value: 1}

  - name: two disks are 95 % used, one by other programs and one by the broker
    interval: 1m
    input_series:
      - {series: 'ister_node_ready{job="own"}', values: 1+0x10}
      - {series: 'ister_disk_free_bytes{job="shared"}', values: 5+0x10}
      - {series: 'ister_disk_capacity_bytes{job="shared"}', values: 100+0x10}
      - {series: 'ister_disk_fill_ratio{job="shared"}', values: 0.1+0x10}
      - {series: 'ister_disk_fill_ratio{job="own"}', values: 0.95+0x10}
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="IsterDiskLow",job="own"}', value: 1}

  - name: the remote store fails one broker, is slow for one, has lost an object of one, and has a short outage
    interval: 1m
    input_series:
      - {series: 'ister_node_ready{job="down"}', values: 1+0x40}
      - {series: 'ister_remote_store_up{job="down"}', values: 1+0x20 0+0x19}
      - {series: 'ister_remote_store_up{job="blip"}', values: 1+0x36 0+0x3}
      - {series: 'ister_remote_pending_bytes{job="slow"}', values: 0+5x40}
      - {series: 'ister_remote_pending_bytes{job="catching-up"}', values: 500-5x40}
      - {series: 'ister_remote_pending_bytes{job="filling-chunks"}', values: 0+1x40}
      - {series: 'ister_disk_capacity_bytes{job="slow"}', values: 1000+0x40}
      - {series: 'ister_disk_capacity_bytes{job="catching-up"}', values: 1000+0x40}
      - {series: 'ister_disk_capacity_bytes{job="filling-chunks"}', values: 1000+0x40}
      - {series: 'ister_remote_damaged_partition_count{job="damaged"}', values: 0+0x39 1}
      - {series: 'ister_remote_damaged_partition_count{job="slow"}', values: 0+0x40}
    promql_expr_test:
      - expr: *firing
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="IsterRemoteStoreDown",job="down"}', value: 1}
          - {labels: '{alertname="IsterRemoteUploadsBehind",job="slow"}', value: 1}
          - {labels: '{alertname="IsterRemoteObjectsDamaged",job="damaged"}', value: 1}

  - name: metadata stays forked, is disputed, was healed at a start, and was healed long ago
    interval: 1m
    input_series:
      - {series: 'ister_node_ready{job="sound"}', values: 1+0x80}
      - {series: 'ister_node_metadata_forked{job="forked"}', values: 0+0x70 1+0x9}
      - {series: 'ister_node_metadata_forked{job="disputed"}', values: 0+0x80}
      - {series: 'ister_node_metadata_disputed{job="disputed"}', values: 1+0x80}
      - {series: 'ister_node_metadata_healed{job="upgraded"}', values: _x70 1+0x10}
      - {series: 'ister_node_metadata_healed{job="sound"}', values: 1+0x80}
    promql_expr_test:
      - expr: *firing
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="IsterMetadataForked",job="forked"}', value: 1}
          - {labels: '{alertname="IsterMetadataForked",job="disputed"}', value: 1}
          - {labels: '{alertname="IsterMetadataHealed",job="upgraded"}', value: 1}

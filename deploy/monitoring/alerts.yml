# Alerts for Prometheus. In prometheus.yml:
#   rule_files: [/etc/prometheus/weir-alerts.yml]
#   scrape_configs:
#     - job_name: weir
#       static_configs: [{targets: ['a.example:9404', 'b.example:9404', 'c.example:9404']}]
# Restarting the nodes one after the other fires no alert. tests/real/test_monitoring.py checks that, and that faults fire them.
groups:
  - name: weir
    rules:
      - alert: WeirNodeDown
        expr: up{job="weir"} == 0
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} doesn't answer"
          action: "Look at `journalctl -u weir` on that machine. Other brokers lead its partitions, if these have more than one replica."

      - alert: WeirNoController
        expr: max(weir_quorum_leader_known) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No node knows an active controller"
          action: "Topics can't be changed, and partitions get no new leaders. Start controllers until more than half of them run."

      - alert: WeirPartitionsOffline
        expr: max(weir_cluster_partitions_offline) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions are offline: clients can't read or write them"
          action: "The status page lists them. Start the brokers that have their replicas."

      - alert: WeirWritesRefused
        expr: sum(weir_partitions_under_min_isr) > 0
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions refuse writes with acks=all"
          action: "Fewer replicas are in sync than min.insync.replicas. Start the missing brokers."

      - alert: WeirUnderReplicated
        expr: max(weir_cluster_partitions_under_replicated) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions are under-replicated"
          action: "A broker is down or can't keep up. weir_follower_lag_records shows which one."

      - alert: WeirDiskFailed
        expr: weir_log_dir_offline == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.dir }} on {{ $labels.instance }} has failed"
          action: "Replace the disk and restart the node. It copies its partitions from the other replicas."

      - alert: WeirDiskAlmostFull
        expr: weir_disk_free_bytes / weir_disk_size_bytes < 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.dir }} on {{ $labels.instance }} has {{ $value | humanizePercentage }} left"
          action: "Lower the retention of large topics, delete some, or add space."

      - alert: WeirThreadStuck
        expr: weir_loop_late == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The thread {{ $labels.loop }} of {{ $labels.instance }} doesn't answer"
          action: "If the thread is a disk thread, the disk hangs: look at the kernel's log. Otherwise restart the node, and report the bug with the node's log."

      - alert: WeirDataDamaged
        expr: weir_events_total{event=~"log_damaged|log_batch_wrong|log_segment_missing|log_end_missing"} > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} found damaged or missing records since it was started"
          action: "The node's log names the files. If the partition has other replicas in sync, stop the node, remove the partition's directory and start the node. Otherwise restore the files."

      - alert: WeirConsumersFallBehind
        expr: sum by (group) (weir_group_lag_records) > 10000 and sum by (group) (deriv(weir_group_lag_records[15m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The lag of the consumer group {{ $labels.group }} is {{ $value }} records and grows"
          action: "Add consumers to the group, up to the number of partitions, or find out why they are slow."

      - alert: WeirConnectionsRefused
        expr: increase(weir_events_total{event="net_refused"}[5m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses connections"
          action: "The node's log says which limit was reached. max.connections is at most half of the service's LimitNOFILE=."

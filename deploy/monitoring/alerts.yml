# Alerts for Prometheus. In prometheus.yml:
#   rule_files: [/etc/prometheus/weir-alerts.yml]
#   scrape_configs:
#     - job_name: weir
#       static_configs: [{targets: ['a.example:9404', 'b.example:9404', 'c.example:9404']}]
# Restarting the nodes one after the other fires no alert. tests/real/monitoring/test_monitoring.py checks that, and that faults fire them.
# `make docs` writes this file. Severities, limits and texts are those of `weir status` and of the status page.
groups:
  - name: weir
    rules:
      - alert: WeirNodeDown
        expr: up{job="weir"} == 0
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} doesn't respond"
          action: "Look at `journalctl -u weir` on that machine; other brokers lead its partitions, if these have more than one replica."

      - alert: WeirNoController
        expr: max(weir_quorum_leader_known) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No controller is active: topics, settings and leaders of partitions can't change"
          action: "Start the controllers that are down: more than half of controller.quorum.voters must run and reach each other."

      - alert: WeirPartitionsOffline
        expr: max(weir_cluster_partitions_offline) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions have no leader: nobody can write or read them (the status page has more)"
          action: "Start the brokers that have them, or look into the logs of these brokers."

      - alert: WeirWritesRefused
        expr: sum(weir_partitions_under_min_isr) > 0
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions refuse writes with acks=all: fewer replicas than min.insync.replicas are in sync (the status page has more)"
          action: "Start the brokers that have them, or look into the logs of these brokers: they say why a replica doesn't catch up."

      - alert: WeirUnderReplicated
        expr: max(weir_cluster_partitions_under_replicated) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions have a replica that isn't in sync (weir_follower_lag_records shows the broker)"
          action: "Wait while replicas catch up; if it lasts, start the brokers that have them, or look into their logs."

      - alert: WeirBalancerBlocked
        expr: max(weir_balancer_blocked) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The balancer can't finish its work: weir status says why"
          action: "Add a broker or disk space, start a broker that is down, or keep one that was to leave; the balancer then goes on by itself."

      - alert: WeirDiskFailed
        expr: weir_log_dir_offline == 1
        labels: {severity: critical}
        annotations:
          summary: "1 directory is offline: {{ $labels.dir }} on {{ $labels.instance }}"
          action: "Repair or replace the disk, then restart the broker: it copies the replicas from other brokers."

      - alert: WeirReplicasOffline
        expr: weir_replicas_offline > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} replicas are offline because of an error in their files: on {{ $labels.instance }}"
          action: "The broker's log names the error: correct it and restart the broker, or reassign the partition, or delete its topic; until then, other replicas lead where they can."

      - alert: WeirDiskAlmostFull
        expr: ceil(100 - 100 * weir_disk_free_bytes / weir_disk_size_bytes) >= 85
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "1 disk is nearly full: {{ $labels.dir }} on {{ $labels.instance }}, {{ $value }} %"
          action: "Add space or brokers, or lower retention.ms or retention.bytes of large topics."

      - alert: WeirDiskFull
        expr: ceil(100 - 100 * weir_disk_free_bytes / weir_disk_size_bytes) >= 95
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "1 disk is about to run out of space: {{ $labels.dir }} on {{ $labels.instance }}, {{ $value }} %"
          action: "Add space, delete topics, or lower retention.ms or retention.bytes of large topics now."

      - alert: WeirDirectoryFull
        expr: weir_log_dir_full == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "1 log directory is full: {{ $labels.dir }} on {{ $labels.instance }}"
          action: "Add space, delete topics, or lower retention.ms or retention.bytes of large topics; until then, other replicas lead where they can."

      - alert: WeirDirectoryHangs
        expr: weir_log_dir_hanging == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "1 log directory hangs: {{ $labels.dir }} on {{ $labels.instance }}"
          action: "Look at the kernel's log on that machine, and repair or replace the disk; until then, other replicas lead where they can."

      - alert: WeirLeaderUnreachable
        expr: weir_leader_unreachable == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A follower can't fetch records: {{ $labels.instance }} from broker {{ $labels.broker }}"
          action: "Check the network, the firewalls and the listener between these brokers; until then, brokers that reach each other take over the partitions where they can."

      - alert: WeirThreadStuck
        expr: weir_loop_late == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The thread {{ $labels.loop }} of {{ $labels.instance }} doesn't respond"
          action: "If it is the pool or a serving loop, a disk hangs: look at the kernel's log; otherwise restart the node, and report the bug with the node's log."

      - alert: WeirVersionsDiffer
        expr: count by (job) (count by (job, version) (weir_build_info)) > 1
        for: 1440m
        labels: {severity: warning}
        annotations:
          summary: "An upgrade isn't finished: the cluster runs weir in {{ $value }} versions"
          action: "Install the same version on all machines, and restart the nodes that run another one, as with weir roll."

      - alert: WeirRecordsLost
        expr: weir_lost_offsets > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No replica has the records at offsets {{ $labels.offsets }} of {{ $labels.topic }}-{{ $labels.partition }}: consumers and new replicas stop there"
          action: "Unless you can restore the partition's files from a backup, `weir scrub --topic {{ $labels.topic }} --partition {{ $labels.partition }} --skip {{ $labels.offsets }}` gives these records up for good, so that readers pass over them. If the oldest segments were removed by hand, one command does that for all partitions: `weir scrub --accept-missing-starts`."

      - alert: WeirRecordsSetAside
        expr: weir_set_aside_committed_bytes > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has set aside possibly acknowledged records that their partitions no longer have (weir status names them)"
          action: "They are in the files weir-set-aside.committed.* of the log directories, named after their partitions, until log.set.aside.retention.ms is over: read them with weir dump; a bad disk may have put another partition's records there, so produce again only those that belong and are missing; then move or remove the files, which ends this alarm."

      - alert: WeirRepairWaits
        expr: weir_replicas_in_repair > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} damaged replicas are being repaired or wait for another replica (on {{ $labels.instance }})"
          action: "Wait: this ends by itself, unless no replica has the records; if it lasts, start the brokers that have the other replicas, or look into the broker's log."

      - alert: WeirDamageFound
        expr: increase(weir_damage_found_total[1440m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} found damaged records within the last day"
          action: "They are repaired from other replicas, but a disk may be failing: the node's log names the files, so check their disk."

      - alert: WeirMetadataDamaged
        expr: weir_events_total{event="metadata_log_damaged"} > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} found damage in its metadata log"
          action: "If other controllers work, give the node a new metadata.log.dir as its log describes: it then copies the metadata from them; otherwise restore the metadata from a backup."

      - alert: WeirBucketFails
        expr: weir_bucket_failing == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Broker {{ $labels.instance }} can't use the bucket: weir status says why"
          action: "Check its server, and the bucket.* settings. Producers and recent reads go on, but the records of tiered topics stay on the disks."

      - alert: WeirTieredRecordsUnreadable
        expr: weir_tier_reads_failing > weir_bucket_failing
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Broker {{ $labels.instance }} can't read tiered records: weir status says why"
          action: "First check that all brokers have the same bucket.url. Then put missing objects back from the bucket's own versions or replicas. Consumers of records that no replica has wait until then, or until you delete those records."

      - alert: WeirTieringStuck
        expr: weir_tier_uploads_failing > weir_bucket_failing
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Broker {{ $labels.instance }} can't upload to tiered storage: weir status says why"
          action: "Remove that cause; the records stay on the disks until then."

      - alert: WeirRestorePointOld
        expr: max by (job) (weir_backup_point_age_seconds > 5 * weir_backup_interval_seconds) < +Inf
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "There has been no complete restore point for {{ $value | humanizeDuration }}: weir status says why"
          action: "A restore would lose what was written since. Complete points go on by themselves when that cause has ended."

      - alert: WeirRestorePointBroken
        expr: max by (job) (weir_backup_point_age_seconds) == +Inf
        labels: {severity: warning}
        annotations:
          summary: "The bucket has lost objects of the last complete restore point: weir status says why"
          action: "Check that all brokers have the same bucket.url, and that no lifecycle rule removes or archives objects. The brokers upload again what they still have."

      - alert: WeirRestorePointAgeAbsent
        expr: (weir_partitions > 0 unless weir_backup_interval_seconds) and on (job) (last_over_time(weir_backup_interval_seconds[7d]) > 0)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Broker {{ $labels.instance }} has no bucket.url, unlike the others, so there is no complete restore point"
          action: "Give all brokers the same bucket.* settings, and restart that broker."

      - alert: WeirBucketSweepFails
        expr: weir_bucket_sweep_failing > weir_bucket_failing
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Broker {{ $labels.instance }} can't remove unused objects from the bucket: weir status says why"
          action: "Remove that cause; the bucket grows until then."

      - alert: WeirBucketRemovalHeld
        expr: weir_bucket_removal_held == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Nothing is removed from the bucket: weir status says why"
          action: "It may have the only copy of records that the metadata has forgotten. Follow \\\"After a recovery of the metadata\\\" in bucket.md."

      - alert: WeirConsumersFallBehind
        expr: sum by (group) (weir_group_lag_records) > 10000 and sum by (group) (deriv(weir_group_lag_records[15m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Consumer group {{ $labels.group }} falls further behind, and has {{ $value }} records to read"
          action: "Start or add consumers, up to the number of partitions, or find out why they are slow; delete a group that nobody uses. More consumers don't help if most of the lag lies in one partition."

      - alert: WeirGroupKeepsRebalancing
        expr: max by (group) (weir_group_keeps_rebalancing) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} keeps rebalancing: weir events says why"
          action: "`weir events --kind group` names the members. If they poll too late, lower max.poll.records or raise max.poll.interval.ms."

      - alert: WeirRetentionOvertakesGroup
        expr: floor(100 * max by (group) (weir_group_retention_used_ratio{group!~"console-consumer-.*"})) >= 80
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Retention will soon delete records that consumer group {{ $labels.group }} hasn't read: {{ $value }} % of the retention is used up"
          action: "Start or add consumers, or raise the topic's retention.ms or retention.bytes; delete a group that nobody uses."

      - alert: WeirShareGroupFallsBehind
        expr: sum by (group) (weir_share_group_lag_records) > 10000 and sum by (group) (deriv(weir_share_group_lag_records[15m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Share group {{ $labels.group }} falls further behind, and has {{ $value }} records to process"
          action: "Start or add consumers, or find out why they are slow; delete a group that nobody uses."

      - alert: WeirDeadLettersStuck
        expr: sum by (group) (weir_share_group_dead_letters_stuck) > 0
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "Share group {{ $labels.group }} can't write its dead letters: {{ $value }} waiting"
          action: "The topic in the group's setting errors.deadletterqueue.topic.name must exist, have errors.deadletterqueue.group.enable=true, and take writes with acks=all; the brokers' logs say what is missing. Until then the records are kept, and may hold up their partitions."

      - alert: WeirConnectionsRefused
        expr: sum by (instance) (increase(weir_events_total{event=~"net_refused|net_unauthenticated_closed"}[5m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses connections"
          action: "The node's log says which limit was reached; max.connections is at most half of the service's LimitNOFILE."

      - alert: WeirRequestsQueue
        expr: max by (instance) (rate(weir_request_phase_duration_seconds_sum{phase="queue"}[5m]) / rate(weir_request_phase_duration_seconds_count{phase="queue"}[5m]) > 100 / 1000)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Requests wait {{ $value | humanizeDuration }} for a thread on {{ $labels.instance }}"
          action: "If weir_loop_cpu_seconds_total shows a busy serving loop, raise num.serving.threads or add brokers; otherwise the machine lacks processors or request memory, or a disk blocks the thread."

      - alert: WeirRequestsSlow
        expr: max by (instance) (rate(weir_request_phase_duration_seconds_sum{phase="local"}[5m]) / rate(weir_request_phase_duration_seconds_count{phase="local"}[5m]) > 500 / 1000)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} takes {{ $value | humanizeDuration }} to write or read the records of a request"
          action: "Look at the load and the health of its disks."

      - alert: WeirReplicationSlow
        expr: max by (instance) (rate(weir_request_phase_duration_seconds_sum{phase="remote"}[5m]) / rate(weir_request_phase_duration_seconds_count{phase="remote"}[5m]) > 500 / 1000)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Writes to {{ $labels.instance }} wait {{ $value | humanizeDuration }} for other brokers"
          action: "Weir_follower_lag_records shows the slow follower: look at its disks, and at the network between the two."

      - alert: WeirSyncsSlow
        expr: rate(weir_log_flush_duration_seconds_sum[5m]) / rate(weir_log_flush_duration_seconds_count[5m]) > 250 / 1000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A sync of {{ $labels.dir }} on {{ $labels.instance }} takes {{ $value | humanizeDuration }}"
          action: "Look at the load and the health of that disk."

      - alert: WeirMetadataSyncsSlow
        expr: rate(weir_metadata_sync_duration_seconds_sum[5m]) / rate(weir_metadata_sync_duration_seconds_count[5m]) > 250 / 1000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A sync of the metadata log on {{ $labels.instance }} takes {{ $value | humanizeDuration }}"
          action: "Look at the load and the health of that disk."

      - alert: WeirDiskBehind
        expr: 100 * rate(weir_log_dir_back_pressure_seconds_total[5m]) > 25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.dir }} on {{ $labels.instance }} doesn't keep up, so its producers and replicas are slowed down"
          action: "Look at the health of that disk, move replicas to other disks, or get a faster one."

      - alert: WeirClientsThrottled
        expr: 100 * rate(weir_request_throttle_seconds_total[15m]) > 50
        for: 20m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps throttling {{ $labels.api }} requests"
          action: "Unless a disk is behind, a client exceeds its quota: raise it, or find out why the client needs more."

      - alert: WeirCompactionBehind
        expr: weir_compaction_delay_seconds > 6 * 3600
        labels: {severity: warning}
        annotations:
          summary: "A compaction on {{ $labels.instance }} has been due for {{ $value | humanizeDuration }}"
          action: "If weir_uncleanable_replicas isn't 0, the broker's log names the error; otherwise raise log.cleaner.threads or log.cleaner.io.max.bytes.per.second."

      - alert: WeirTransactionHangs
        expr: weir_oldest_transaction_age_seconds > 15 * 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A transaction has been open for {{ $value | humanizeDuration }} on {{ $labels.instance }}: consumers with read_committed and compaction stop there"
          action: "Find it with weir transactions find-hanging or list, and abort it."

      - alert: WeirCertificateExpires
        expr: floor((weir_certificate_expiry_time_seconds - time()) / 86400) < 14
        labels: {severity: warning}
        annotations:
          summary: "A certificate of the listener {{ $labels.listener }} on {{ $labels.instance }} has {{ $value }} days left"
          action: "Renew it, or its issuer if that expires first; the node reads changed files within 30 s."

      - alert: WeirCertificateEnds
        expr: floor((weir_certificate_expiry_time_seconds - time()) / 86400) < 2
        labels: {severity: critical}
        annotations:
          summary: "A certificate of the listener {{ $labels.listener }} on {{ $labels.instance }} has {{ $value }} days left: after that, new connections fail"
          action: "Renew it now, or its issuer if that expires first; the node reads changed files within 30 s."

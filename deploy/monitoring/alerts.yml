# Alerts for Prometheus. In prometheus.yml:
#   rule_files: [/etc/prometheus/weir-alerts.yml]
#   scrape_configs:
#     - job_name: weir
#       static_configs: [{targets: ['a.example:9404', 'b.example:9404', 'c.example:9404'], labels: {cluster: main}}]
# For a further cluster, add its targets to the same job, with another value of the label `cluster`.
# Restarting the nodes one after the other fires no alert. tests/real/monitoring/test_monitoring.py checks that, and that faults fire them.
# `make docs` writes this file. Severities, limits and texts are those of `weir status` and of the status page.
groups:
  - name: weir
    rules:
      - alert: WeirBrokerDown
        expr: max by (job, cluster) (weir_cluster_brokers_fenced) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Brokers (weir status names them) are down"
          action: "Start them, or look into their logs if they run."

      - alert: WeirVoterBehind
        expr: max by (job, cluster) (weir_finding{finding="VOTER_BEHIND"})
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Controller (weir status names it) is behind or down"
          action: "Start controller (weir status names it), or look into its log if it runs."

      - alert: WeirNodeDown
        expr: up{job="weir"} == 0
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.instance }} doesn't respond"
          action: "Look at `journalctl -u weir` on that machine; other brokers lead its partitions, if these have more than one replica."

      - alert: WeirThreadStuck
        expr: weir_loop_late == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The thread {{ $labels.loop }} of {{ $labels.instance }} doesn't respond"
          action: "If it is the pool or a serving loop, a disk hangs: look at the kernel's log; otherwise restart the node, and report the bug with the node's log."

      - alert: WeirVersionsDiffer
        expr: count by (job, cluster) (count by (job, cluster, version) (weir_build_info)) > 1
        for: 1440m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}An upgrade isn't finished: the cluster runs weir in {{ $value }} versions"
          action: "Install the same version on all machines, and restart the nodes that run another one, as with weir roll."

      - alert: WeirClustersMixed
        expr: count by (job, cluster) (count by (job, cluster, cluster_id) (weir_cluster_info)) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Prometheus takes {{ $value }} clusters for one, so their alerts are mixed up"
          action: "Give the targets of each cluster a label `cluster` with a name of its own."

      - alert: WeirDiskFailed
        expr: weir_log_dir_offline == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}1 directory is offline: {{ $labels.dir }} on {{ $labels.instance }}"
          action: "Repair or replace the disk, then restart the broker: it copies the replicas from other brokers."

      - alert: WeirReplicasOffline
        expr: weir_replicas_offline > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $value }} replicas are offline because of an error in their files: on {{ $labels.instance }}"
          action: "The broker's log names the error: correct it and restart the broker, or reassign the partition, or delete its topic; until then, other replicas lead where they can."

      - alert: WeirDirectoryHangs
        expr: weir_log_dir_hanging == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}1 log directory hangs: {{ $labels.dir }} on {{ $labels.instance }}"
          action: "Look at the kernel's log on that machine, and repair or replace the disk; until then, other replicas lead where they can."

      - alert: WeirDirectoryFull
        expr: weir_log_dir_full == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}1 log directory is full: {{ $labels.dir }} on {{ $labels.instance }}"
          action: "Add space, delete topics, or lower retention.ms or retention.bytes of large topics; until then, other replicas lead where they can."

      - alert: WeirTopicRefused
        expr: weir_flood_refused == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}A topic has almost filled a disk, so it takes no more records, while the other topics go on: {{ $labels.topic }} ({{ with $labels.user }}user {{ . }}, {{ end }}{{ with printf \"weir_flood_growth_bytes_per_second{instance=%q,dir=%q,topic=%q} > 0\" $labels.instance $labels.dir $labels.topic | query }}{{ . | first | value | humanize }}B/s {{ end }}on {{ $labels.dir }} of {{ $labels.instance }})"
          action: "Stop the producer if it writes by mistake; then lower retention.ms or retention.bytes of that topic, or add space; producers retry, and go on when 5 % of the disk, or 10 GB, stay free between retention passes."

      - alert: WeirTopicFillsDisk
        expr: weir_flood_time_left_seconds < 6 * 3600
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}A topic is filling a disk: {{ $labels.topic }} ({{ with $labels.user }}user {{ . }}, {{ end }}{{ with printf \"weir_flood_growth_bytes_per_second{instance=%q,dir=%q,topic=%q} > 0\" $labels.instance $labels.dir $labels.topic | query }}{{ . | first | value | humanize }}B/s {{ end }}on {{ $labels.dir }} of {{ $labels.instance }}, full in {{ $value | humanizeDuration }})"
          action: "Ask whether that growth is intended; lower retention.ms or retention.bytes of that topic, give the user a quota, or add space."

      - alert: WeirDiskFull
        expr: ceil(100 - 100 * weir_disk_free_bytes / weir_disk_size_bytes) >= 95
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}1 disk is about to run out of space: {{ $labels.dir }} on {{ $labels.instance }}, {{ $value }} %"
          action: "Add space, delete topics, or lower retention.ms or retention.bytes of large topics now."

      - alert: WeirDiskAlmostFull
        expr: ceil(100 - 100 * weir_disk_free_bytes / weir_disk_size_bytes) >= 85
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}1 disk is nearly full: {{ $labels.dir }} on {{ $labels.instance }}, {{ $value }} %"
          action: "Add space or brokers, or lower retention.ms or retention.bytes of large topics."

      - alert: WeirMovesPaused
        expr: weir_finding{finding="MOVES_PAUSED"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Most brokers seem cut off, so the controller moves no partitions for the reports of broker {{ $labels.instance }}"
          action: "Look for a cause that all brokers share, such as overloaded processors, the network or a certificate; brokers that are down, and bad disks, still lose their partitions."

      - alert: WeirMovesDelayed
        expr: weir_finding{finding="MOVES_DELAYED"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The controller has just moved many partitions off a broker that seemed cut off, so it waits before it acts on the reports of broker {{ $labels.instance }}"
          action: "Check whether the brokers are overloaded; the wait ends by itself, after 10 s for each 1,000 partitions that were changed."

      - alert: WeirLeaderUnreachable
        expr: weir_leader_unreachable == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}A follower can't fetch records: {{ $labels.instance }} from broker {{ $labels.broker }}"
          action: "Check the network, the firewalls and the listener between these brokers; until then, brokers that reach each other take over the partitions where they can."

      - alert: WeirRecordsLost
        expr: weir_lost_offsets > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}No replica has the records at offsets {{ $labels.offsets }} of {{ $labels.topic }}-{{ $labels.partition }}: consumers and new replicas stop there"
          action: "Unless you can restore the partition's files from a backup, `weir scrub --topic {{ $labels.topic }} --partition {{ $labels.partition }} --skip {{ $labels.offsets }}` gives these records up for good, so that readers pass over them. If the oldest segments were removed by hand, one command does that for all partitions: `weir scrub --accept-missing-starts`."

      - alert: WeirRecordsGivenUp
        expr: time() - max by (job, cluster, topic, partition) (max_over_time(weir_records_given_up_time_seconds[60m])) < 60 * 60
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Acknowledged records of {{ $labels.topic }}-{{ $labels.partition }} may be lost: weir events says why"
          action: "`weir events --kind loss` has each decision. Tell the owners of the topic: consumers may have missed records, or have read records that are gone. A replica that returns with such records sets them aside. This warning ends after an hour."

      - alert: WeirRecordsSetAside
        expr: weir_set_aside_committed_bytes > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.instance }} has set aside possibly acknowledged records that their partitions no longer have (weir status names them)"
          action: "They are in the files weir-set-aside.committed.* of the log directories, named after their partitions, until log.set.aside.retention.ms is over: read them with weir dump; a bad disk may have put another partition's records there, so produce again only those that belong and are missing; then move or remove the files, which ends this alarm."

      - alert: WeirUnknownPartitions
        expr: weir_finding{finding="UNKNOWN_PARTITIONS"}
        for: 60m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The disks have partitions that the metadata doesn't know: on {{ $labels.instance }}"
          action: "After a restore of the metadata they may be the only copy of newer topics; weir log-dirs --strays lists those whose names end in -stray, and the broker's log names the first of the others: read them with weir dump; then weir log-dirs --strays --remove removes the former, and you move or remove the directories of the others, which ends this warning."

      - alert: WeirRepairWaits
        expr: weir_replicas_in_repair > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $value }} damaged replicas are being repaired or wait for another replica (on {{ $labels.instance }})"
          action: "Wait: this ends by itself, unless no replica has the records; if it lasts, start the brokers that have the other replicas, or look into the broker's log."

      - alert: WeirDamageFound
        expr: increase(weir_damage_found_total[1440m]) > 0 or weir_damage_found_total > 0 and time() - process_start_time_seconds < 1440 * 60
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.instance }} found damaged records within the last day"
          action: "They are repaired from other replicas, but a disk may be failing: the node's log names the files, so check their disk."

      - alert: WeirMetadataDamaged
        expr: weir_events_total{event="metadata_log_damaged"} > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.instance }} found damage in its metadata log"
          action: "If other controllers work, give the node a new metadata.log.dir as its log describes: it then copies the metadata from them; otherwise restore the metadata from a backup."

      - alert: WeirNoController
        expr: max by (job, cluster) (weir_quorum_leader_known) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}No controller is active: topics, settings and leaders of partitions can't change"
          action: "Start the controllers that are down: more than half of controller.quorum.voters must run and reach each other."

      - alert: WeirVotersMissing
        expr: max by (job, cluster) (weir_finding{finding="VOTERS_MISSING"})
        for: 60m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The quorum has only some of its voters (weir status names them)"
          action: "If you have begun weir cluster replace, start the new machine, and run that command again. Otherwise start the other controllers; if they don't join by themselves, add them with weir metadata-quorum add-controller. If the quorum is to stay smaller, unregister them, and take them out of cluster.nodes or controller.quorum.voters on every node."

      - alert: WeirQuorumAtRisk
        expr: max by (job, cluster) (weir_finding{finding="QUORUM_AT_RISK"})
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}If one more controller fails, topics, settings and leaders of partitions can't change"
          action: "Start the controllers that are down."

      - alert: WeirVotersShareARack
        expr: max by (job, cluster) (weir_finding{finding="VOTERS_SHARE_A_RACK"})
        for: 60m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Rack (weir status names it) has half of the voters or more: without that rack, no controller is active and no partition gets a new leader"
          action: "Make a node in another rack a voter with weir metadata-quorum add-controller, and then remove a voter of rack (weir status names it) with weir metadata-quorum remove-controller."

      - alert: WeirPartitionsOffline
        expr: max by (job, cluster) (weir_cluster_partitions_offline) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $value }} partitions have no leader: nobody can write or read them (the status page has more)"
          action: "Start the brokers that have them, or look into the logs of these brokers."

      - alert: WeirWritesRefused
        expr: sum by (job, cluster) (weir_partitions_under_min_isr) > 0
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $value }} partitions refuse writes with acks=all: fewer replicas than min.insync.replicas are in sync (the status page has more)"
          action: "Start the brokers that have them, or look into the logs of these brokers: they say why a replica doesn't catch up."

      - alert: WeirUnderReplicated
        expr: max by (job, cluster) (weir_cluster_partitions_under_replicated) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $value }} partitions have a replica that isn't in sync (weir_follower_lag_records shows the broker)"
          action: "Wait while replicas catch up; if it lasts, start the brokers that have them, or look into their logs."

      - alert: WeirReplicasShareARack
        expr: max by (job, cluster, topic) (weir_finding{finding="REPLICAS_SHARE_A_RACK"})
        for: 1440m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Some partitions would refuse writes with acks=all after the loss of one rack, such as rack (weir status names it) (topic {{ $labels.topic }})"
          action: "The balancer spreads the replicas over the racks, unless their topic has balancer.enable=false; if the balancer is off, `weir reassign-partitions --balance` does that."

      - alert: WeirBalancerBlocked
        expr: max by (job, cluster) (weir_balancer_blocked) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The balancer can't finish its work: weir status says why"
          action: "Add a broker or disk space, start a broker that is down, or keep one that was to leave; the balancer then goes on by itself."

      - alert: WeirRequestsQueue
        expr: max by (job, cluster, instance) (rate(weir_request_phase_duration_seconds_sum{phase="queue"}[5m]) / rate(weir_request_phase_duration_seconds_count{phase="queue"}[5m]) > 100 / 1000)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Requests wait {{ $value | humanizeDuration }} for a thread on {{ $labels.instance }}"
          action: "If weir_loop_cpu_seconds_total shows a busy serving loop, raise num.serving.threads or add brokers; otherwise the machine lacks processors or request memory, or a disk blocks the thread."

      - alert: WeirRequestsSlow
        expr: max by (job, cluster, instance) (rate(weir_request_phase_duration_seconds_sum{phase="local"}[5m]) / rate(weir_request_phase_duration_seconds_count{phase="local"}[5m]) > 500 / 1000)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.instance }} takes {{ $value | humanizeDuration }} to write or read the records of a request"
          action: "Look at the load and the health of its disks."

      - alert: WeirReplicationSlow
        expr: max by (job, cluster, instance) (rate(weir_request_phase_duration_seconds_sum{phase="remote"}[5m]) / rate(weir_request_phase_duration_seconds_count{phase="remote"}[5m]) > 500 / 1000)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Writes to {{ $labels.instance }} wait {{ $value | humanizeDuration }} for other brokers"
          action: "Weir_follower_lag_records shows the slow follower: look at its disks, and at the network between the two."

      - alert: WeirSyncsSlow
        expr: rate(weir_log_flush_duration_seconds_sum[5m]) / rate(weir_log_flush_duration_seconds_count[5m]) > 250 / 1000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}A sync of {{ $labels.dir }} on {{ $labels.instance }} takes {{ $value | humanizeDuration }}"
          action: "Look at the load and the health of that disk."

      - alert: WeirMetadataSyncsSlow
        expr: rate(weir_metadata_sync_duration_seconds_sum[5m]) / rate(weir_metadata_sync_duration_seconds_count[5m]) > 250 / 1000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}A sync of the metadata log on {{ $labels.instance }} takes {{ $value | humanizeDuration }}"
          action: "Look at the load and the health of that disk."

      - alert: WeirDiskBehind
        expr: 100 * rate(weir_log_dir_back_pressure_seconds_total[5m]) > 25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The disk of {{ $labels.dir }} on {{ $labels.instance }} doesn't keep up, so its producers and replicas are slowed down"
          action: "Look at the health of that disk, move replicas to other disks, or get a faster one."

      - alert: WeirClientsThrottled
        expr: 100 * rate(weir_request_throttle_seconds_total[15m]) > 50
        for: 20m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.instance }} keeps throttling {{ $labels.api }} requests"
          action: "Unless a disk is behind, a client exceeds its quota: raise it, or find out why the client needs more."

      - alert: WeirCompactionBehind
        expr: weir_compaction_delay_seconds > 6 * 3600
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}A compaction on {{ $labels.instance }} has been due for {{ $value | humanizeDuration }}"
          action: "If weir_uncleanable_replicas isn't 0, the broker's log names the error; otherwise raise log.cleaner.threads or log.cleaner.io.max.bytes.per.second."

      - alert: WeirTransactionHangs
        expr: weir_oldest_transaction_age_seconds > 15 * 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}A transaction has been open for {{ $value | humanizeDuration }} on {{ $labels.instance }}: consumers with read_committed and compaction stop there"
          action: "Find it with weir transactions find-hanging or list, and abort it."

      - alert: WeirCertificateExpires
        expr: clamp_min(weir_certificate_expiry_time_seconds - time(), 0) < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}A certificate of the listener {{ $labels.listener }} on {{ $labels.instance }} has {{ $value | humanizeDuration }} left"
          action: "Renew it, or its issuer if that expires first; the node reads changed files within 30 s."

      - alert: WeirCertificateEnds
        expr: clamp_min(weir_certificate_expiry_time_seconds - time(), 0) < 2 * 86400
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}A certificate of the listener {{ $labels.listener }} on {{ $labels.instance }} has {{ $value | humanizeDuration }} left: after that, new connections fail"
          action: "Renew it now, or its issuer if that expires first; the node reads changed files within 30 s."

      - alert: WeirGroupKeepsRebalancing
        expr: max by (job, cluster, group) (weir_group_keeps_rebalancing) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Group {{ $labels.group }} keeps rebalancing: weir events says why"
          action: "`weir events --kind group` names the members. If they poll too late, lower max.poll.records or raise max.poll.interval.ms."

      - alert: WeirRetentionOvertakesGroup
        expr: floor(100 * max by (job, cluster, group) (max_over_time(weir_group_retention_used_ratio{group!~"console-consumer-.*"}[2m]))) >= 80
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Retention will soon delete records that consumer group {{ $labels.group }} hasn't read: {{ $value }} % of the retention is used up"
          action: "Start or add consumers, or raise the topic's retention.ms or retention.bytes; delete a group that nobody uses."

      - alert: WeirGroupLostRecords
        expr: max by (job, cluster, group) (weir_finding{finding="GROUP_LOST_RECORDS"})
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Records were deleted before consumer group {{ $labels.group }} committed them"
          action: "`weir events --kind group` says how many. Start or add consumers, or raise the topic's retention; delete a group that nobody uses."

      - alert: WeirConsumersFallBehind
        expr: sum by (job, cluster, group) (weir_group_lag_records) > 10000 and sum by (job, cluster, group) (deriv(weir_group_lag_records[15m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Consumer group {{ $labels.group }} falls further behind, and has {{ $value }} records to read"
          action: "Start or add consumers, up to the number of partitions, or find out why they are slow; delete a group that nobody uses. More consumers don't help if most of the lag lies in one partition."

      - alert: WeirGroupStuck
        expr: max by (job, cluster, group) (weir_finding{finding="GROUP_STUCK"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Consumer group {{ $labels.group }} is stuck: weir status names the partition and the offset"
          action: "Look into the log of the consumer that has the partition: it may hang, or fail at that record."

      - alert: WeirGroupLate
        expr: max by (job, cluster, group) (max_over_time(weir_group_lag_seconds[2m])) and max by (job, cluster, group) (weir_finding{finding="GROUP_LATE"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Consumer group {{ $labels.group }} is {{ $value | humanizeDuration }} behind, and doesn't catch up"
          action: "Start or add consumers, or find out why they are slow; delete a group that nobody uses."

      - alert: WeirDeadLettersStuck
        expr: sum by (job, cluster, group) (weir_share_group_dead_letters_stuck) > 0
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Share group {{ $labels.group }} can't write its dead letters: {{ $value }} waiting"
          action: "The topic in the group's setting errors.deadletterqueue.topic.name must exist, have errors.deadletterqueue.group.enable=true, and take writes with acks=all; the brokers' logs say what is missing. Until then the records are kept, and may hold up their partitions."

      - alert: WeirShareGroupFallsBehind
        expr: sum by (job, cluster, group) (weir_share_group_lag_records) > 10000 and sum by (job, cluster, group) (deriv(weir_share_group_lag_records[15m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Share group {{ $labels.group }} falls further behind, and has {{ $value }} records to process"
          action: "Start or add consumers, or find out why they are slow; delete a group that nobody uses."

      - alert: WeirConnectionsRefused
        expr: sum by (job, cluster, instance) (increase(weir_events_total{event=~"net_refused|net_unauthenticated_closed"}[5m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.instance }} refuses connections"
          action: "The node's log says which limit was reached; max.connections is at most half of the service's LimitNOFILE."

      - alert: WeirLoopOverloaded
        expr: weir_finding{finding="LOOP_OVERLOADED"}
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}A serving loop was nearly out of processor time on broker {{ $labels.instance }} in the last few minutes"
          action: "If the machine has idle cores, raise num.serving.threads on all brokers, and otherwise add brokers; if weir_loop_cpu_seconds_total shows only one busy loop, spread its traffic over more partitions and connections."

      - alert: WeirRequestsWaitForMemory
        expr: weir_finding{finding="REQUEST_MEMORY"}
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Requests had to wait for memory on broker {{ $labels.instance }} in the last few minutes"
          action: "If clients are too slow, raise queued.max.request.bytes or give the broker more memory."

      - alert: WeirRequestsTooLarge
        expr: weir_finding{finding="REQUEST_SIZE"}
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}A request was refused as too large on broker {{ $labels.instance }} in the last few minutes"
          action: "The broker's log names the client's address and the limit."

      - alert: WeirStateMemoryLow
        expr: 100 * weir_state_bytes / (weir_state_limit_bytes > 0) >= 65
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Memory is running short for {{ $labels.kind }} on {{ $labels.instance }}"
          action: "The largest user is refused first; `weir accounts` shows what each user holds, and can remove idle groups and transactional ids."

      - alert: WeirNoMemoryForGroups
        expr: weir_finding{finding="GROUP_MEMORY"}
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}There was no memory for more groups or offsets on broker {{ $labels.instance }} in the last few minutes"
          action: "Delete groups that aren't used, or give the broker more memory."

      - alert: WeirNoMemoryForTransactions
        expr: weir_finding{finding="TRANSACTION_MEMORY"}
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}There was no memory for more transactional ids on broker {{ $labels.instance }} in the last few minutes"
          action: "Lower transactional.id.expiration.ms, or give the broker more memory."

      - alert: WeirNoMemoryForSchemas
        expr: weir_finding{finding="SCHEMA_MEMORY"}
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}There was no memory for more schemas on broker {{ $labels.instance }} in the last few minutes"
          action: "Delete old versions permanently, or give the brokers more memory."

      - alert: WeirNoMemoryForMetadata
        expr: weir_finding{finding="METADATA_MEMORY"}
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}There was no memory for more partitions, settings or ACLs on broker {{ $labels.instance }} in the last few minutes"
          action: "Delete topics that aren't used, or give the controllers more memory."

      - alert: WeirBucketFails
        expr: weir_bucket_failing == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Broker {{ $labels.instance }} can't use the bucket: weir status says why"
          action: "Check its server, and the bucket.* settings. Producers and recent reads go on, but the records of tiered topics stay on the disks."

      - alert: WeirTieredRecordsUnreadable
        expr: weir_tier_reads_failing > weir_bucket_failing
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Broker {{ $labels.instance }} can't read tiered records: weir status says why"
          action: "First check that all brokers have the same bucket.url. Then put missing objects back from the bucket's own versions or replicas. Consumers of records that no replica has wait until then, or until you delete those records."

      - alert: WeirTieringStuck
        expr: weir_tier_uploads_failing > weir_bucket_failing
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Broker {{ $labels.instance }} can't upload to tiered storage: weir status says why"
          action: "Remove that cause; the records stay on the disks until then."

      - alert: WeirDisksFillSoon
        expr: weir_finding{finding="DISKS_FILL_SOON"}
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}At the present rate, a disk of broker {{ $labels.instance }} is full in only a few hours"
          action: "`weir status` shows the cause, and what to do."

      - alert: WeirRestorePointOld
        expr: max by (job, cluster) (weir_backup_point_age_seconds > 5 * weir_backup_interval_seconds) < +Inf
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}There has been no complete restore point for {{ $value | humanizeDuration }}: weir status says why"
          action: "A restore would lose what was written since. Complete points go on by themselves when that cause has ended."

      - alert: WeirRestorePointBroken
        expr: max by (job, cluster) (weir_backup_point_age_seconds) == +Inf
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The bucket has lost objects of the last complete restore point: weir status says why"
          action: "Check that all brokers have the same bucket.url, and that no lifecycle rule removes or archives objects. The brokers upload again what they still have."

      - alert: WeirRestorePointAgeAbsent
        expr: (weir_partitions > 0 unless weir_backup_interval_seconds) and on (job, cluster) (last_over_time(weir_backup_interval_seconds[7d]) > 0)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Broker {{ $labels.instance }} has no bucket.url, unlike the others, so there is no complete restore point"
          action: "Give all brokers the same bucket.* settings, and restart that broker."

      - alert: WeirRestoreUnfinished
        expr: max by (job, cluster) (weir_finding{finding="RESTORE_UNFINISHED"})
        for: 1440m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}1 topic is being restored: weir status names it. Its clients wait, and nothing is removed from the bucket"
          action: "If weir restore or weir topics undelete has ended, run the same command again. To give that topic up, delete it first."

      - alert: WeirBucketSweepFails
        expr: weir_bucket_sweep_failing > weir_bucket_failing
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Broker {{ $labels.instance }} can't remove unused objects from the bucket: weir status says why"
          action: "Remove that cause; the bucket grows until then."

      - alert: WeirBucketRemovalHeld
        expr: weir_bucket_removal_held == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Nothing is removed from the bucket: weir status says why"
          action: "It may have the only copy of records that the metadata has forgotten. Follow \\\"After a recovery of the metadata\\\" in bucket.md."

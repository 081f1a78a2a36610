data PartitionRecord metadata=3 versions=0-2 flexible=0+

    PartitionId             int32    0+  default=-1
    TopicId                 uuid     0+
    Replicas                []int32  0+  entity=brokerId
    Isr                     []int32  0+
    RemovingReplicas        []int32  0+  entity=brokerId
    AddingReplicas          []int32  0+  entity=brokerId
    Leader                  int32    0+  default=-1 entity=brokerId
    LeaderRecoveryState     int8     0+  tag=0@0+ default=0
    LeaderEpoch             int32    0+  default=-1
    PartitionEpoch          int32    0+  default=-1
    Directories             []uuid   1+
    EligibleLeaderReplicas  []int32  2+  null=2+ tag=1@2+ default=null entity=brokerId
    LastKnownElr            []int32  2+  null=2+ tag=2@2+ default=null entity=brokerId
    # weir's own: record_partition.unclean_epoch and record_partition.owner.
    UncleanEpoch            int32    0+  tag=0x7000
    Owner                   string   0+  null=0+ tag=0x7001 default=null

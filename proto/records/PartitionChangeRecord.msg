data PartitionChangeRecord metadata=5 versions=0-2 flexible=0+

    PartitionId             int32    0+  default=-1
    TopicId                 uuid     0+
    Isr                     []int32  0+  null=0+ tag=0@0+ default=null entity=brokerId
    Leader                  int32    0+  tag=1@0+ default=-2 entity=brokerId
    Replicas                []int32  0+  null=0+ tag=2@0+ default=null entity=brokerId
    RemovingReplicas        []int32  0+  null=0+ tag=3@0+ default=null entity=brokerId
    AddingReplicas          []int32  0+  null=0+ tag=4@0+ default=null entity=brokerId
    LeaderRecoveryState     int8     0+  tag=5@0+ default=-1
    Directories             []uuid   1+  null=1+ tag=8@1+ default=null
    EligibleLeaderReplicas  []int32  2+  null=2+ tag=6@2+ default=null entity=brokerId
    LastKnownElr            []int32  2+  null=2+ tag=7@2+ default=null entity=brokerId
    # weir's own: record_partition.unclean_epoch.
    UncleanEpoch            int32    0+  tag=0x7000

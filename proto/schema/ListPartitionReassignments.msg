# WithBalancer and Balancer are ours: they ask for a BalancerStatus, and return it.
api ListPartitionReassignments key=46 versions=0 flexible=0+ listeners=broker,controller

request
    TimeoutMs             int32                                0+  default=60000
    Topics                []ListPartitionReassignmentsTopics?  0+  default=null
        Name              string                               0+  entity=topicName
        PartitionIndexes  []int32                              0+
    WithBalancer          bool                                 0+  tag=0x7000

response
    ThrottleTimeMs            int32                           0+
    ErrorCode                 int16                           0+
    ErrorMessage              string?                         0+
    Topics                    []OngoingTopicReassignment      0+
        Name                  string                          0+  entity=topicName
        Partitions            []OngoingPartitionReassignment  0+
            PartitionIndex    int32                           0+
            Replicas          []int32                         0+  entity=brokerId
            AddingReplicas    []int32                         0+  entity=brokerId
            RemovingReplicas  []int32                         0+  entity=brokerId
    Balancer                  bytes                           0+  tag=0x7000

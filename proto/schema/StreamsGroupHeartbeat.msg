api StreamsGroupHeartbeat key=88 versions=0-1 flexible=0+ listeners=broker

request
    GroupId                              string              0+  entity=groupId
    MemberId                             string              0+
    MemberEpoch                          int32               0+
    EndpointInformationEpoch             int32               0+
    InstanceId                           string?             0+  default=null
    RackId                               string?             0+  default=null
    RebalanceTimeoutMs                   int32               0+  default=-1
    Topology                             Topology?           0+  default=null
        Epoch                            int32               0+
        Subtopologies                    []Subtopology       0+
            SubtopologyId                string              0+
            SourceTopics                 []string            0+  entity=topicName
            SourceTopicRegex             []string            0+
            StateChangelogTopics         []TopicInfo         0+
            RepartitionSinkTopics        []string            0+  entity=topicName
            RepartitionSourceTopics      []TopicInfo         0+
            CopartitionGroups            []CopartitionGroup  0+
                SourceTopics             []int16             0+
                SourceTopicRegex         []int16             0+
                RepartitionSourceTopics  []int16             0+
    ActiveTasks                          []TaskIds?          0+  default=null
    StandbyTasks                         []TaskIds?          0+  default=null
    WarmupTasks                          []TaskIds?          0+  default=null
    ProcessId                            string?             0+  default=null
    UserEndpoint                         Endpoint?           0+  default=null
    ClientTags                           []KeyValue?         0+  default=null
    TaskOffsets                          []TaskOffset?       0+  default=null
    TaskEndOffsets                       []TaskOffset?       0+  default=null
    ShutdownApplication                  bool                0+
    struct KeyValue
        Key                              string              0+
        Value                            string              0+
    struct TopicInfo
        Name                             string              0+  entity=topicName
        Partitions                       int32               0+
        ReplicationFactor                int16               0+
        TopicConfigs                     []KeyValue          0+
    struct Endpoint
        Host                             string              0+
        Port                             uint16              0+
    struct TaskOffset
        SubtopologyId                    string              0+
        Partition                        int32               0+
        Offset                           int64               0+
    struct TaskIds
        SubtopologyId                    string              0+
        Partitions                       []int32             0+

response
    ThrottleTimeMs               int32                    0+
    ErrorCode                    int16                    0+
    ErrorMessage                 string?                  0+  default=null
    MemberId                     string                   0+
    MemberEpoch                  int32                    0+
    HeartbeatIntervalMs          int32                    0+
    AcceptableRecoveryLagLegacy  int32                    0
    TaskOffsetIntervalMs         int32                    0+
    AcceptableRecoveryLag        int64                    1+  default=-1 ignorable
    Status                       []Status?                0+
    ActiveTasks                  []TaskIds?               0+  default=null
    StandbyTasks                 []TaskIds?               0+  default=null
    WarmupTasks                  []TaskIds?               0+  default=null
    TopologyDescriptionRequired  bool                     1+
    EndpointInformationEpoch     int32                    0+
    PartitionsByUserEndpoint     []EndpointToPartitions?  0+  default=null
        UserEndpoint             Endpoint                 0+
        ActivePartitions         []TopicPartition         0+
        StandbyPartitions        []TopicPartition         0+
    struct Status
        StatusCode               int8                     0+
        StatusDetail             string                   0+
    struct TopicPartition
        Topic                    string                   0+  entity=topicName
        Partitions               []int32                  0+
    struct TaskIds
        SubtopologyId            string                   0+
        Partitions               []int32                  0+
    struct Endpoint
        Host                     string                   0+
        Port                     uint16                   0+

api StreamsGroupDescribe key=89 versions=0-1 flexible=0+ listeners=broker

request
    GroupIds                     []string  0+  entity=groupId
    IncludeAuthorizedOperations  bool      0+
    IncludeTopologyDescription   bool      1+

response
    ThrottleTimeMs                       int32                             0+
    Groups                               []DescribedGroup                  0+
        ErrorCode                        int16                             0+
        ErrorMessage                     string?                           0+  default=null
        GroupId                          string                            0+  entity=groupId
        GroupState                       string                            0+
        GroupEpoch                       int32                             0+
        AssignmentEpoch                  int32                             0+
        Topology                         Topology?                         0+  default=null
            Epoch                        int32                             0+
            Subtopologies                []Subtopology?                    0+  default=null
                SubtopologyId            string                            0+
                SourceTopics             []string                          0+  entity=topicName
                RepartitionSinkTopics    []string                          0+  entity=topicName
                StateChangelogTopics     []TopicInfo                       0+
                RepartitionSourceTopics  []TopicInfo                       0+
        Members                          []Member                          0+
            MemberId                     string                            0+
            MemberEpoch                  int32                             0+
            InstanceId                   string?                           0+  default=null
            RackId                       string?                           0+  default=null
            ClientId                     string                            0+
            ClientHost                   string                            0+
            TopologyEpoch                int32                             0+
            ProcessId                    string                            0+
            UserEndpoint                 Endpoint?                         0+  default=null
            ClientTags                   []KeyValue                        0+
            TaskOffsets                  []TaskOffset                      0+
            TaskEndOffsets               []TaskOffset                      0+
            Assignment                   Assignment                        0+
            TargetAssignment             Assignment                        0+
            IsClassic                    bool                              0+
        AuthorizedOperations             int32                             0+  default=-2147483648
        TopologyDescription              TopologyDescription?              1+  default=null
        TopologyDescriptionStatus        int8                              1+
        AssignorName                     string?                           1+  default=null ignorable
    struct Endpoint
        Host                             string                            0+
        Port                             uint16                            0+
    struct TaskOffset
        SubtopologyId                    string                            0+
        Partition                        int32                             0+
        Offset                           int64                             0+
    struct Assignment
        ActiveTasks                      []TaskIds                         0+
        StandbyTasks                     []TaskIds                         0+
        WarmupTasks                      []TaskIds                         0+
    struct TaskIds
        SubtopologyId                    string                            0+
        Partitions                       []int32                           0+
    struct KeyValue
        Key                              string                            0+
        Value                            string                            0+
    struct TopicInfo
        Name                             string                            0+  entity=topicName
        Partitions                       int32                             0+
        ReplicationFactor                int16                             0+
        TopicConfigs                     []KeyValue                        0+
    struct TopologyDescription
        Subtopologies                    []TopologyDescriptionSubtopology  1+
        GlobalStores                     []TopologyDescriptionGlobalStore  1+
    struct TopologyDescriptionSubtopology
        SubtopologyId                    string                            1+
        Nodes                            []TopologyDescriptionNode         1+
    struct TopologyDescriptionNode
        Name                             string                            1+
        NodeType                         int8                              1+
        SourceTopics                     []string                          1+  entity=topicName
        SinkTopic                        string?                           1+  default=null entity=topicName
        Stores                           []string                          1+
        Successors                       []string                          1+
    struct TopologyDescriptionGlobalStore
        Source                           TopologyDescriptionNode           1+
        Processor                        TopologyDescriptionNode           1+

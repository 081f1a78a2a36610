api StreamsGroupTopologyDescriptionUpdate key=93 versions=0 flexible=0+ listeners=broker

request
    GroupId              string                            0+  entity=groupId
    MemberId             string                            0+
    TopologyEpoch        int32                             0+
    TopologyDescription  TopologyDescription               0+
    struct TopologyDescription
        Subtopologies    []TopologyDescriptionSubtopology  0+
        GlobalStores     []TopologyDescriptionGlobalStore  0+
    struct TopologyDescriptionSubtopology
        SubtopologyId    string                            0+
        Nodes            []TopologyDescriptionNode         0+
    struct TopologyDescriptionNode
        Name             string                            0+
        NodeType         int8                              0+
        SourceTopics     []string                          0+  entity=topicName
        SinkTopic        string?                           0+  default=null entity=topicName
        Stores           []string                          0+
        Successors       []string                          0+
    struct TopologyDescriptionGlobalStore
        Source           TopologyDescriptionNode           0+
        Processor        TopologyDescriptionNode           0+

response
    ThrottleTimeMs  int32    0+
    ErrorCode       int16    0+
    ErrorMessage    string?  0+  default=null

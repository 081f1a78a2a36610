api TxnOffsetCommit key=28 versions=0-6 flexible=3+ listeners=broker

request
    TransactionalId               string                             0+   entity=transactionalId
    GroupId                       string                             0+   entity=groupId
    ProducerId                    int64                              0+   entity=producerId
    ProducerEpoch                 int16                              0+
    GenerationIdOrMemberEpoch     int32                              3+   default=-1
    MemberId                      string                             3+
    GroupInstanceId               string?                            3+   default=null
    Topics                        []TxnOffsetCommitRequestTopic      0+
        Name                      string                             0-5  ignorable entity=topicName
        TopicId                   uuid                               6+   ignorable
        Partitions                []TxnOffsetCommitRequestPartition  0+
            PartitionIndex        int32                              0+
            CommittedOffset       int64                              0+
            CommittedLeaderEpoch  int32                              2+   default=-1 ignorable
            CommittedMetadata     string?                            0+

response
    ThrottleTimeMs          int32                               0+
    Topics                  []TxnOffsetCommitResponseTopic      0+
        Name                string                              0-5  ignorable entity=topicName
        TopicId             uuid                                6+   ignorable
        Partitions          []TxnOffsetCommitResponsePartition  0+
            PartitionIndex  int32                               0+
            ErrorCode       int16                               0+

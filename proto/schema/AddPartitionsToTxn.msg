api AddPartitionsToTxn key=24 versions=0-5 flexible=3+ listeners=broker

request
    Transactions               []AddPartitionsToTxnTransaction  4+
        TransactionalId        string                           4+   key entity=transactionalId
        ProducerId             int64                            4+   entity=producerId
        ProducerEpoch          int16                            4+
        VerifyOnly             bool                             4+
        Topics                 []AddPartitionsToTxnTopic        4+
    V3AndBelowTransactionalId  string                           0-3  entity=transactionalId
    V3AndBelowProducerId       int64                            0-3  entity=producerId
    V3AndBelowProducerEpoch    int16                            0-3
    V3AndBelowTopics           []AddPartitionsToTxnTopic        0-3
    struct AddPartitionsToTxnTopic
        Name                   string                           0+   key entity=topicName
        Partitions             []int32                          0+
        # The topic that the asking leader has under this name. Zero: the sender runs Kafka, or weir 0.4.0.
        TopicId                uuid                             4+   tag=0x7000 ignorable

response
    ThrottleTimeMs            int32                                0+
    ErrorCode                 int16                                4+   ignorable
    ResultsByTransaction      []AddPartitionsToTxnResult           4+
        TransactionalId       string                               4+   key entity=transactionalId
        TopicResults          []AddPartitionsToTxnTopicResult      4+
    ResultsByTopicV3AndBelow  []AddPartitionsToTxnTopicResult      0-3
    struct AddPartitionsToTxnTopicResult
        Name                  string                               0+   key entity=topicName
        ResultsByPartition    []AddPartitionsToTxnPartitionResult  0+
    struct AddPartitionsToTxnPartitionResult
        PartitionIndex        int32                                0+   key
        PartitionErrorCode    int16                                0+

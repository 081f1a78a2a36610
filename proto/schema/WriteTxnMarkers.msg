api WriteTxnMarkers key=27 versions=1-2 flexible=1+ listeners=broker

request
    Markers                   []WritableTxnMarker       0+
        ProducerId            int64                     0+  entity=producerId
        ProducerEpoch         int16                     0+
        TransactionResult     bool                      0+
        Topics                []WritableTxnMarkerTopic  0+
            Name              string                    0+  entity=topicName
            PartitionIndexes  []int32                   0+
            # The topic that the coordinator has under this name. Zero: any topic of this name.
            TopicId           uuid                      1+  tag=0x7000 ignorable
        CoordinatorEpoch      int32                     0+
        TransactionVersion    int8                      2+  ignorable

response
    Markers                     []WritableTxnMarkerResult           0+
        ProducerId              int64                               0+  entity=producerId
        Topics                  []WritableTxnMarkerTopicResult      0+
            Name                string                              0+  entity=topicName
            Partitions          []WritableTxnMarkerPartitionResult  0+
                PartitionIndex  int32                               0+
                ErrorCode       int16                               0+

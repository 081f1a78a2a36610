api InitializeShareGroupState key=83 versions=0 flexible=0+ listeners=broker

request
    GroupId              string                 0+
    # weir's own: the user who pays for the states (broker/services/step/owner.h).
    Owner                bytes?                 0+  tag=0x7000 default=null
    Topics               []InitializeStateData  0+
        TopicId          uuid                   0+
        Partitions       []PartitionData        0+
            Partition    int32                  0+
            StateEpoch   int32                  0+
            StartOffset  int64                  0+

response
    Results               []InitializeStateResult  0+
        TopicId           uuid                     0+
        Partitions        []PartitionResult        0+
            Partition     int32                    0+
            ErrorCode     int16                    0+
            ErrorMessage  string?                  0+  default=null

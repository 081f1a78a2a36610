api DescribeLogDirs key=35 versions=1-5 flexible=2+ listeners=broker

request
    Topics          []DescribableLogDirTopic?  0+
        Topic       string                     0+  key entity=topicName
        Partitions  []int32                    0+
    # weir only: asks for the three tagged fields of each replica.
    WithTraffic     bool                       2+  tag=0x7000 ignorable

response
    ThrottleTimeMs              int32                       0+
    ErrorCode                   int16                       3+  ignorable
    Results                     []DescribeLogDirsResult     0+
        ErrorCode               int16                       0+
        LogDir                  string                      0+
        Topics                  []DescribeLogDirsTopic      0+
            Name                string                      0+  entity=topicName
            Partitions          []DescribeLogDirsPartition  0+
                PartitionIndex  int32                       0+
                PartitionSize   int64                       0+
                OffsetLag       int64                       0+
                IsFutureKey     bool                        0+
                # weir only: as struct traffic in broker/data/replica/traffic_meter.h.
                BytesPerSecond  int64                       2+  tag=0x7000 ignorable
                Growth          int64                       2+  tag=0x7001 ignorable
                Measured        int32                       2+  tag=0x7002 ignorable
        TotalBytes              int64                       4+  default=-1 ignorable
        UsableBytes             int64                       4+  default=-1 ignorable
        IsCordoned              bool                        5+  ignorable

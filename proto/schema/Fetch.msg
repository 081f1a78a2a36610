api Fetch key=1 versions=4-18 flexible=12+ listeners=broker,controller

request
    ClusterId                   string?           12+   tag=0 default=null ignorable
    ReplicaId                   int32             0-14  default=-1 entity=brokerId
    ReplicaState                ReplicaState      15+   tag=1
        ReplicaId               int32             15+   default=-1 entity=brokerId
        ReplicaEpoch            int64             15+   default=-1
    MaxWaitMs                   int32             0+
    MinBytes                    int32             0+
    MaxBytes                    int32             3+    default=2147483647 ignorable
    IsolationLevel              int8              4+    ignorable
    SessionId                   int32             7+    ignorable
    SessionEpoch                int32             7+    default=-1 ignorable
    Topics                      []FetchTopic      0+
        Topic                   string            0-12  ignorable entity=topicName
        TopicId                 uuid              13+   ignorable
        Partitions              []FetchPartition  0+
            Partition           int32             0+
            CurrentLeaderEpoch  int32             9+    default=-1 ignorable
            FetchOffset         int64             0+
            LastFetchedEpoch    int32             12+   default=-1
            LogStartOffset      int64             5+    default=-1 ignorable
            PartitionMaxBytes   int32             0+
            ReplicaDirectoryId  uuid              17+   tag=0 ignorable
            HighWatermark       int64             18+   tag=1 default=9223372036854775807 ignorable
            # weir's own: FetchOffset acknowledges nothing yet (broker/data/replica/followed_epoch.c).
            OwesEpoch           bool              12+   tag=0x7000
            # weir's own: the follower has the records before this offset on its disk (broker/data/replica/purge_wait.c).
            SyncedOffset        int64             12+   tag=0x7001 default=-1 ignorable
            # weir's own: the topic floods the follower's disk, which is in its last space (broker/data/replica/floods.h).
            LacksSpace          bool              12+   tag=0x7002 ignorable
            # weir's own: consumers read the partition from this follower (broker/data/replica/follower_reads.h).
            HasConsumers        bool              12+   tag=0x7003 ignorable
    ForgottenTopicsData         []ForgottenTopic  7+
        Topic                   string            7-12  ignorable entity=topicName
        TopicId                 uuid              13+   ignorable
        Partitions              []int32           7+
    RackId                      string            11+   ignorable
    # weir's own: the follower knows weir's own fields of the response.
    RunsWeir                    bool              12+   tag=0x7000 ignorable
    # weir's own: the follower fills in HasConsumers, and sends its consumers back to the leader when it lags.
    ReportsConsumers            bool              12+   tag=0x7001 ignorable

response
    ThrottleTimeMs                int32                     1+    ignorable
    ErrorCode                     int16                     7+    ignorable
    SessionId                     int32                     7+
    Responses                     []FetchableTopicResponse  0+
        Topic                     string                    0-12  ignorable entity=topicName
        TopicId                   uuid                      13+   ignorable
        Partitions                []PartitionData           0+
            PartitionIndex        int32                     0+
            ErrorCode             int16                     0+
            HighWatermark         int64                     0+
            LastStableOffset      int64                     4+    default=-1 ignorable
            LogStartOffset        int64                     5+    default=-1 ignorable
            DivergingEpoch        EpochEndOffset            12+   tag=0
                Epoch             int32                     12+   default=-1
                EndOffset         int64                     12+   default=-1
            CurrentLeader         LeaderIdAndEpoch          12+   tag=1
                LeaderId          int32                     12+   default=-1 entity=brokerId
                LeaderEpoch       int32                     12+   default=-1
            SnapshotId            SnapshotId                12+   tag=2
                EndOffset         int64                     0+    default=-1
                Epoch             int32                     0+    default=-1
            AbortedTransactions   []AbortedTransaction?     4+    ignorable
                ProducerId        int64                     4+    entity=producerId
                FirstOffset       int64                     4+
            PreferredReadReplica  int32                     11+   default=-1 entity=brokerId
            Records               records?                  0+
            # weir's own, after OwesEpoch: the follower has all records of earlier epochs, and may store this one.
            HasReachedEpoch       bool                      12+   tag=0x7000
            retired 0x7001 0x7002 0x7003  # weir 0.4.0 still sends 0x7003
            # weir's own, after SyncedOffset: all replicas and the backup have the records before this offset.
            CopiedBelow           int64                     12+   tag=0x7004 default=-1 ignorable
            # weir's own, with CopiedBelow and Records: the leader's purge offset (log/clean/purges.h).
            PurgedBelow           int64                     12+   tag=0x7005 ignorable
    NodeEndpoints                 []NodeEndpoint            16+   tag=0
        NodeId                    int32                     16+   key entity=brokerId
        Host                      string                    16+
        Port                      int32                     16+
        Rack                      string?                   16+   default=null

api BrokerHeartbeat key=63 versions=0-2 flexible=0+ listeners=controller

request
    BrokerId               int32    0+  entity=brokerId
    BrokerEpoch            int64    0+  default=-1
    CurrentMetadataOffset  int64    0+
    WantFence              bool     0+
    WantShutDown           bool     0+
    OfflineLogDirs         []uuid   1+  tag=0
    CordonedLogDirs        []uuid?  2+  tag=1 default=null
    # The fields below are weir's own. Each heartbeat has the broker's whole present state, and the controller only keeps the latest.
    # How often the broker sends heartbeats; 0: it doesn't say.
    HeartbeatIntervalMs    int32    0+  tag=0x7000
    # Log directories that have no room for appends, and those whose disk doesn't finish its operations.
    FullLogDirs            []uuid   0+  tag=0x7001
    HangingLogDirs         []uuid   0+  tag=0x7002
    # At most DAMAGED_REPLICAS_MAX (metadata/broker_health.h); the controller ignores further ones.
    DamagedReplicas        []DamagedReplica  0+  tag=0x7003
        TopicId            uuid     0+
        PartitionIndex     int32    0+
        BlocksFollower     bool     0+
        Offline            bool     0+  tag=0
    # Brokers that lead partitions which this one follows, and that don't answer its fetches.
    UnreachableLeaders     []int32  0+  tag=0x7004 entity=brokerId
    # A list of UNVERIFIED_REPLICAS_MAX stands for all replicas of the broker.
    UnverifiedReplicas     []Replica  0+  tag=0x7005
    # The logs of partitions without a leader (struct log_summary in metadata/election/election.h). Each heartbeat adds to the earlier ones.
    Logs                   []Log    0+  tag=0x7006
        TopicId            uuid     0+
        PartitionIndex     int32    0+
        LeaderEpoch        int32    0+
        FollowedEpoch      int32    0+
        FollowedEndOffset  int64    0+
        WrittenByKafka     bool     0+
        Offline            bool     0+
        Verified           bool     0+
        Damaged            bool     0+
        Durable            bool     0+
        WasInSync          bool     0+
        StoppedCleanly     bool     0+
        StartOffset        int64    0+
        HighWatermark      int64    0+
        EndOffset          int64    0+
        Epochs             []Epoch  0+
            Epoch          int32    0+
            StartOffset    int64    0+
        StoredEpochs       []StoredEpoch  0+
            Epoch          int32    0+
            StartOffset    int64    0+
        Damage             []Range  0+
            FirstOffset    int64    0+
            EndOffset      int64    0+
    retired 0x7007
    # The broker has recently had so much work that it answered no fetches for a while.
    Busy                   bool     0+  tag=0x7008
    struct Replica
        TopicId            uuid     0+
        PartitionIndex     int32    0+

response
    ThrottleTimeMs  int32  0+
    ErrorCode       int16  0+
    IsCaughtUp      bool   0+
    IsFenced        bool   0+  default=true
    ShouldShutDown  bool   0+
    # weir's own, and only for its brokers: how much memory the active controller lets the metadata take.
    MetadataMaxBytes  int64  0+  tag=0x7000
    # weir's own, for a heartbeat with HeartbeatIntervalMs: the broker won't be fenced within this time (broker/node/lease.h). 0: no promise.
    # -1: the active controller has fenced the broker, or is about to.
    LeaseMs           int32  0+  tag=0x7001
    # With LeaseMs: the offset of the voter's committed metadata.
    MetadataOffset    int64  0+  tag=0x7002
    # weir's own: why the controller doesn't act on the UnreachableLeaders yet (enum cut_wait in metadata/broker_health.h).
    CutWait           int8   0+  tag=0x7003
